witan_module(
  NAME registry
  SOURCES catalog.cc records.cc
  HEADERS catalog.h records.h
  DEPS base env wire
  LIBS absl::strings)
