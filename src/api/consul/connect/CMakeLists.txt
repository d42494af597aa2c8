witan_part(SOURCES authority.cc authority_routes.cc config_routes.cc initial_entries.cc intention_routes.cc leaves.cc
                   stored_entries.cc
           HEADERS authority.h guards.h initial_entries.h leaf_source.h leaves.h stored_entries.h TESTS connect_test.cc)
