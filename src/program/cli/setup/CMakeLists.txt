witan_part(SOURCES cluster_commands.cc context_commands.cc context_exports.cc grant_command.cc grant_files.cc
                   grant_plan.cc grant_rights.cc grant_state.cc grant_steps.cc member_lists.cc
           HEADERS context_exports.h grant_files.h grant_plan.h grant_rights.h grant_state.h grant_steps.h
                   member_lists.h setup_report.h
           TESTS grant_plan_test.cc)
