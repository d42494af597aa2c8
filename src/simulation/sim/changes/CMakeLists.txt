witan_part(
  SOURCES application.cc coordination.cc discovery.cc fleet.cc hosts.cc
  HEADERS application.h fleet.h hosts.h
  TESTS worlds_test.cc
  DEPS services/inventory)
