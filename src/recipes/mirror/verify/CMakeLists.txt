witan_part(SOURCES copies.cc promotions.cc writes.cc HEADERS copies.h promotions.h writes.h TESTS copies_test.cc)
