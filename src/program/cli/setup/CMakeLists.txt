witan_part(SOURCES cluster_commands.cc context_commands.cc grant_command.cc
           HEADERS setup_report.h)
