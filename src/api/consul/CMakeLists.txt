witan_module(
  NAME api/consul
  SOURCES check_runner.cc committer.cc draft.cc live_view.cc queries.cc reaper.cc reply.cc router.cc rows.cc server.cc
          view.cc agent.cc catalog.cc cluster.cc codec.cc filter.cc kv.cc registration.cc sessions.cc txn.cc
          dns_resolver.cc dns_server.cc dns_zone.cc
  HEADERS check_runner.h codec.h committer.h draft.h filter.h kv.h live_view.h options.h prober.h queries.h reaper.h
          registration.h reply.h router.h routes.h rows.h server.h view.h dns_resolver.h dns_server.h dns_zone.h
          testing/test_member.h
  TESTS committer_test.cc filter_test.cc queries_test.cc reaper_test.cc testing/test_member.cc
        dns_server_test.cc ../../node/testing/fake_client.cc
  DEPS base env store wire registry api/common
  TEST_DEPS env/testing
  LIBS absl::strings absl::time witan::re2)
