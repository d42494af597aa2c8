witan_module(
  NAME services/dns
  SOURCES part.cc resolver.cc server.cc zone.cc
  HEADERS part.h resolver.h server.h zone.h
  TESTS server_test.cc
  DEPS foundation/base foundation/env core/auth foundation/wire services/registry core/serving services/discovery
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings)
