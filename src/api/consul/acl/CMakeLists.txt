witan_part(SOURCES gate.cc guards.cc policies.cc policy_repair.cc records.cc roles.cc routes.cc rules.cc tokens.cc
           HEADERS endpoints.h gate.h guards.h policy_repair.h records.h remote_access.h rules.h TESTS gate_test.cc rules_test.cc)
