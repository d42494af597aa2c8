witan_part(
  SOURCES configuration.cc
  HEADERS configuration.h
  TESTS configuration_test.cc)
