witan_part(SOURCES bootstrap_server.cc entrance.cc http_messenger.cc arrive.cc
           HEADERS bootstrap_server.h entrance.h http_messenger.h startup_wait.h arrive.h waiting_probes.h
           TESTS search_test.cc)
