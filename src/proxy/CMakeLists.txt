witan_module(
  NAME proxy
  SOURCES dialer.cc follower.cc inbound.cc plan.cc proxy.cc trunk.cc tunnel.cc upstream.cc
  HEADERS context.h dialer.h follower.h inbound.h plan.h proxy.h trunk.h tunnel.h upstream.h
  TESTS plan_test.cc trunk_test.cc
  DEPS base env auth wire mesh
  TEST_DEPS env/testing
  LIBS absl::strings absl::btree)
