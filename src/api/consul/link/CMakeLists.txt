witan_part(SOURCES process_watch.cc
                   extract.cc internal_port.cc member_answerer.cc moved_connection.cc protocol.cc routes.cc guests.cc
                   guard_facts.cc
           HEADERS process_watch.h
                   extract.h internal_port.h member_answerer.h moved_connection.h process_tokens.h protocol.h guests.h
                   guard_facts.h
           TESTS internal_port_test.cc)
