witan_part(SOURCES audit_target.cc gate.cc guards.cc policies.cc policy_repair.cc
                   records.cc roles.cc routes.cc rules.cc tokens.cc trial.cc templates.cc visibility.cc
           HEADERS audit_target.h endpoints.h gate.h guards.h policy_repair.h records.h remote_access.h rules.h trial.h
                   templates.h visibility.h
           TESTS gate_test.cc rules_test.cc visibility_test.cc)
