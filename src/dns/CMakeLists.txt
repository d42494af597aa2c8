witan_module(
  NAME dns
  SOURCES resolver.cc server.cc zone.cc
  HEADERS resolver.h server.h view_answerer.h zone.h
  TESTS server_test.cc
  DEPS base env auth wire registry api/common discovery
  TEST_DEPS env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings)
