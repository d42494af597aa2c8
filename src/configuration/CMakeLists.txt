witan_module(
  NAME configuration
  SOURCES follower.cc format.cc inspect.cc push.cc reporter.cc tally.cc
  HEADERS follower.h format.h inspect.h push.h reporter.h tally.h
  TESTS configuration_test.cc format_test.cc ../client/testing/fake_etcd.cc
  DEPS base env wire client
  TEST_DEPS env/testing proto)
