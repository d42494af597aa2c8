witan_part(SOURCES programs.cc store.cc HEADERS programs.h store.h TESTS programs_test.cc store_test.cc)
