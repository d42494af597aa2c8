witan_module(
  NAME recipes/configuration
  SOURCES follower.cc format.cc inspect.cc push.cc reporter.cc tally.cc
  HEADERS follower.h format.h inspect.h push.h reporter.h tally.h
  TESTS configuration_test.cc format_test.cc
  DEPS foundation/base foundation/env foundation/wire client/connection
  TEST_LIBS witan_fake_etcd
  TEST_DEPS foundation/env/testing foundation/proto)
