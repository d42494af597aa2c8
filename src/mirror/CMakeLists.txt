witan_module(
  NAME mirror
  SOURCES changes.cc checkpoint.cc comparison.cc copier.cc mirror.cc
  HEADERS changes.h checkpoint.h comparison.h copier.h mirror.h
  TESTS changes_test.cc
  DEPS base env wire client)
