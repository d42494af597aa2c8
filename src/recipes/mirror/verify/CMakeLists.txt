witan_part(SOURCES copies.cc promotions.cc HEADERS copies.h promotions.h TESTS copies_test.cc)
