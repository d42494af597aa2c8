witan_module(
  NAME services/proxy
  SOURCES warning_check.cc traffic.cc
          dialer.cc follower.cc inbound.cc plan.cc proxy.cc trunk.cc tunnel.cc upstream.cc
  HEADERS warning_check.h traffic.h
          context.h dialer.h follower.h inbound.h plan.h proxy.h trunk.h tunnel.h upstream.h
  TESTS plan_test.cc trunk_test.cc
  DEPS foundation/base foundation/env core/auth foundation/wire services/mesh foundation/http
  TEST_DEPS foundation/env/testing
  LIBS absl::strings absl::btree)
