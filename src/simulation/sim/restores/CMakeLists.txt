witan_part(
  SOURCES followers.cc lockers.cc world.cc
  HEADERS clients.h world.h
  TESTS worlds_test.cc)
