witan_module(
  NAME foundation/http
  SOURCES browser_guard.cc consul_client.cc consul_error.cc exchange.cc
  HEADERS blocking_exchange.h browser_guard.h chosen_server.h consul_client.h consul_error.h exchange.h kept_connection.h
          token_renewal.h
  TESTS browser_guard_test.cc consul_error_test.cc exchange_test.cc
  DEPS foundation/wire foundation/os
  TEST_DEPS foundation/env/testing
  LIBS absl::strings)
