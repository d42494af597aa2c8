witan_part(SOURCES config_commands.cc intention_commands.cc proxy_command.cc proxy_registration.cc
           HEADERS actions.h proxy_registration.h
           DEPS services/mesh services/proxy)
