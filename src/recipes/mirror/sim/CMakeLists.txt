witan_part(SOURCES client.cc record.cc HEADERS record.h TESTS worlds_test.cc DEPS recipes/mirror)
