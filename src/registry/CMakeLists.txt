witan_module(
  NAME registry
  SOURCES catalog.cc records.cc
  HEADERS catalog.h records.h
  TESTS catalog_test.cc
  DEPS base env wire
  LIBS absl::strings)
