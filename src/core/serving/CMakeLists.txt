witan_module(
  NAME core/serving
  SOURCES http_server.cc change_interest.cc reserve.cc memory_account.cc refusing_port.cc
  HEADERS change_interest.h command_limits.h connection_table.h front_end.h http_server.h member_keys.h
          pages.h request_metrics.h reserve.h watch_hub.h memory_account.h input_reservation.h
          refusing_port.h send_away.h shared_targets.h
  TESTS connection_table_test.cc http_server_test.cc change_interest_test.cc watch_hub_test.cc memory_account_test.cc
        refusing_port_test.cc
  DEPS foundation/base foundation/env core/auth core/store foundation/wire
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings absl::time
  PUBLIC_LIBS absl::flat_hash_map
  PARTS access)
