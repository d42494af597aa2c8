witan_part(SOURCES client.cc recorded.cc HEADERS recorded.h TESTS worlds_test.cc DEPS recipes/tasks)
