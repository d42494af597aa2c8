witan_module(
  NAME api/consul
  SOURCES check_runner.cc committer.cc draft.cc live_view.cc queries.cc reaper.cc reply.cc router.cc rows.cc server.cc
          view.cc agent.cc catalog.cc cluster.cc codec.cc filter.cc kv.cc registration.cc sessions.cc txn.cc probes.cc
  HEADERS check_runner.h codec.h committer.h draft.h filter.h kv.h live_view.h options.h prober.h queries.h reaper.h
          registration.h reply.h router.h routes.h rows.h server.h view.h probes.h
  TESTS probes_test.cc ../../node/testing/fake_client.cc
  DEPS base env store wire registry api/common
  TEST_DEPS env/testing
  LIBS absl::strings absl::time witan::re2)
