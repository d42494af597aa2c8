witan_part(SOURCES rights.cc HEADERS history.h rights.h TESTS rights_test.cc)
