# The files that Witan writes for its users. env::replace_file() serves the data directory.
witan_part(
  SOURCES file_rights.cc new_file.cc part_file.cc replace_file.cc credential_text.cc contexts.cc private_file.cc
  HEADERS file_rights.h new_file.h part_file.h replace_file.h credential_text.h contexts.h private_file.h
  TESTS replace_file_test.cc)
