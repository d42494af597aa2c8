witan_module(
  NAME api/consul
  SOURCES agent.cc catalog.cc check_sealer.cc cluster.cc codec.cc kv.cc kv_forecast.cc member_client.cc queries.cc
          reply.cc router.cc server.cc sessions.cc txn.cc recall.cc
  HEADERS check_sealer.h codec.h context.h member_client.h names.h queries.h reply.h router.h routes.h
          protected_entry.h server.h upstream.h wait.h testing/test_member.h recall.h
  TESTS committer_test.cc queries_test.cc reaper_test.cc testing/test_member.cc recall_test.cc
  DEPS foundation/base foundation/env core/auth core/store foundation/wire services/registry services/mesh core/serving
       services/discovery services/checks services/dns foundation/http core/node
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings absl::time witan::re2
  PARTS acl connect federation link login members operators prepared)
