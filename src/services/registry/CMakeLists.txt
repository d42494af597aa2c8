witan_module(
  NAME services/registry
  SOURCES catalog.cc records.cc absence.cc guard.cc
  HEADERS catalog.h records.h shared_map.h absence.h guard.h
  TESTS absence_test.cc catalog_test.cc shared_map_test.cc
  DEPS foundation/base foundation/env foundation/wire
  LIBS absl::strings)
