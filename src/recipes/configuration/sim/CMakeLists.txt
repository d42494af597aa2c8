witan_part(
  SOURCES application.cc client.cc record.cc
  HEADERS record.h
  TESTS worlds_test.cc
  DEPS recipes/configuration)
