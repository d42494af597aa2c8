witan_part(
  SOURCES application.cc changes.cc client.cc operator.cc programs.cc recorded.cc parameters.cc shards.cc
  HEADERS changes.h operator.h programs.h recorded.h parameters.h shards.h
  TESTS worlds_test.cc
  DEPS recipes/placement)
