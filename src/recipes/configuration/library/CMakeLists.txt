witan_part(
  SOURCES admin.cc config.cc file_rights.cc replace_file.cc
  HEADERS file_rights.h follow_file.h replace_file.h
  TESTS config_test.cc replace_file_test.cc
  DEPS recipes/configuration)
