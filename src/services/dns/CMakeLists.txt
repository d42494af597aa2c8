witan_module(
  NAME services/dns
  SOURCES part.cc resolver.cc server.cc zone.cc recursor_call.cc recursion.cc recursor_order.cc
  HEADERS part.h resolver.h server.h zone.h recursor_call.h recursion.h recursor_order.h
  TESTS server_test.cc recursion_test.cc
  DEPS foundation/base foundation/env core/auth foundation/wire services/registry core/serving services/discovery
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings)
