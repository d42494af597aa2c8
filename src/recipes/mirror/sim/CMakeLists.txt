witan_part(
  SOURCES client.cc failovers.cc record.cc split_brain.cc
  HEADERS failovers.h record.h split_brain.h
  TESTS two_sites_test.cc worlds_test.cc
  DEPS recipes/mirror)
