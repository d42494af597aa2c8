witan_module(
  NAME services/checks
  SOURCES check_runner.cc probe_queue.cc probes.cc
  HEADERS check_runner.h probe_queue.h prober.h probes.h
  TESTS check_runner_test.cc probes_test.cc
  DEPS foundation/base foundation/env foundation/wire services/registry services/discovery foundation/http
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings)
