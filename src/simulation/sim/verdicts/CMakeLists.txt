witan_part(SOURCES examination.cc expectation.cc HEADERS examination.h expectation.h TESTS expectation_test.cc)
