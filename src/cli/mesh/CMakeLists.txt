witan_part(SOURCES config_commands.cc intention_commands.cc mirror_command.cc proxy_command.cc HEADERS actions.h
           DEPS client mirror proxy api/common)
