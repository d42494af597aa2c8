witan_module(
  NAME registry
  SOURCES catalog.cc records.cc
  HEADERS catalog.h records.h shared_map.h
  TESTS catalog_test.cc shared_map_test.cc
  DEPS base env wire
  LIBS absl::strings)
