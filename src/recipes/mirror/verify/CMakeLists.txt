witan_part(SOURCES copies.cc HEADERS copies.h TESTS copies_test.cc)
