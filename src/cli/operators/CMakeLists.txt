witan_part(SOURCES watch.cc watch_handler.cc watch_query.cc watch_runner.cc
           HEADERS watch.h watch_handler.h watch_query.h watch_runner.h
           TESTS watch_test.cc
           DEPS api/consul)
