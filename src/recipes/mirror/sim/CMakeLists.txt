witan_part(SOURCES client.cc failovers.cc record.cc HEADERS failovers.h record.h TESTS worlds_test.cc DEPS recipes/mirror)
