witan_part(SOURCES cluster_commands.cc context_commands.cc context_exports.cc grant_command.cc grant_consul.cc
                   grant_files.cc grant_rights.cc member_lists.cc
           HEADERS context_exports.h grant_consul.h grant_files.h grant_rights.h member_lists.h setup_report.h)
