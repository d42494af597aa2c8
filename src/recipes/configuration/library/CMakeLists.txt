witan_part(
  SOURCES admin.cc config.cc
  HEADERS follow_file.h
  TESTS config_test.cc
  DEPS recipes/configuration)
