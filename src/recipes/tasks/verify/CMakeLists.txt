witan_part(SOURCES history.cc HEADERS history.h TESTS history_test.cc)
