witan_part(
  SOURCES changes.cc client.cc operator.cc programs.cc recorded.cc scene.cc
  HEADERS changes.h operator.h programs.h recorded.h scene.h
  TESTS worlds_test.cc
  DEPS placement)
