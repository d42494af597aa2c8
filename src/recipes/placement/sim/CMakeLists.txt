witan_part(
  SOURCES changes.cc client.cc operator.cc programs.cc recorded.cc scene.cc shards.cc
  HEADERS changes.h operator.h programs.h recorded.h scene.h shards.h
  TESTS worlds_test.cc
  DEPS recipes/placement)
