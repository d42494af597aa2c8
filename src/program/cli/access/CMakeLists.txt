witan_part(SOURCES acl_commands.cc acl_text.cc auth_calls.cc auth_commands.cc password_input.cc roles.cc trial.cc
                   users.cc login_commands.cc tls_commands.cc
           HEADERS acl_commands.h acl_text.h auth_actions.h auth_calls.h password_input.h tls_commands.h
           DEPS client/connection)
