witan_part(SOURCES config_commands.cc intention_commands.cc mirror_command.cc mirror_report.cc proxy_command.cc
                   proxy_registration.cc
           HEADERS actions.h mirror_report.h proxy_registration.h
           DEPS client mesh mirror proxy api/common)
