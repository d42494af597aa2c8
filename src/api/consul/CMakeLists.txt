witan_module(
  NAME api/consul
  SOURCES agent.cc catalog.cc check_runner.cc cluster.cc codec.cc committer.cc dns_resolver.cc dns_server.cc
          dns_zone.cc draft.cc filter.cc kv.cc live_view.cc probes.cc queries.cc reaper.cc registration.cc reply.cc
          router.cc rows.cc server.cc sessions.cc txn.cc view.cc
  HEADERS check_runner.h codec.h committer.h dns_resolver.h dns_server.h dns_zone.h draft.h filter.h kv.h live_view.h
          options.h prober.h probes.h queries.h reaper.h registration.h reply.h router.h routes.h rows.h server.h
          view.h testing/test_member.h
  TESTS committer_test.cc dns_server_test.cc filter_test.cc probes_test.cc queries_test.cc reaper_test.cc
        testing/test_member.cc
  DEPS base env store wire registry api/common
  TEST_DEPS env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings absl::time witan::re2)
