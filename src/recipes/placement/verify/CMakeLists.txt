witan_part(
  SOURCES data.cc programs.cc store.cc
  HEADERS data.h programs.h store.h
  TESTS data_test.cc programs_test.cc store_test.cc)
