witan_part(
  SOURCES barrier_wait.cc queue_rule.cc rules.cc
  HEADERS barrier_wait.h queue_rule.h rules.h
  TESTS synchronization_test.cc)
