witan_module(
  NAME checks
  SOURCES check_runner.cc probe_queue.cc probes.cc
  HEADERS check_runner.h probe_queue.h prober.h probes.h
  TESTS check_runner_test.cc probes_test.cc
  DEPS base env wire registry discovery
  TEST_DEPS env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings)
