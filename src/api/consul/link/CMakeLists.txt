witan_part(SOURCES extract.cc internal_port.cc member_answerer.cc moved_connection.cc protocol.cc routes.cc guests.cc
           HEADERS extract.h internal_port.h member_answerer.h moved_connection.h process_tokens.h protocol.h guests.h
           TESTS internal_port_test.cc)
