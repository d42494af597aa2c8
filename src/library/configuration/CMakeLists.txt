witan_part(
  SOURCES admin.cc config.cc replace_file.cc
  HEADERS replace_file.h
  TESTS config_test.cc
  DEPS configuration)
