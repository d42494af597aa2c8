witan_part(
  SOURCES machine.cc world.cc
  HEADERS machine.h world.h
  TESTS worlds_test.cc)
