witan_part(SOURCES acl_commands.cc acl_text.cc auth_calls.cc auth_commands.cc password_input.cc roles.cc trial.cc
                   users.cc
           HEADERS acl_commands.h acl_text.h auth_actions.h auth_calls.h password_input.h
           DEPS client/connection)
