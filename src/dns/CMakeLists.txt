witan_module(
  NAME dns
  SOURCES part.cc resolver.cc server.cc zone.cc
  HEADERS part.h resolver.h server.h zone.h
  TESTS server_test.cc
  DEPS base env auth wire registry api/common discovery
  TEST_DEPS env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings)
