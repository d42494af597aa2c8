witan_part(
  SOURCES accidents.cc machine.cc site.cc world.cc
  HEADERS accidents.h machine.h site.h world.h
  TESTS worlds_test.cc)
