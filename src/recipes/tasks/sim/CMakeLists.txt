witan_part(SOURCES application.cc client.cc recorded.cc HEADERS recorded.h TESTS worlds_test.cc DEPS recipes/tasks)
