witan_module(
  NAME recipes/messaging
  SOURCES broadcaster.cc caller.cc directory.cc follower.cc format.cc gather.cc link.cc membership.cc member_table.cc
          server.cc
  HEADERS broadcaster.h caller.h directory.h event.h follower.h format.h gather.h link.h membership.h member_table.h
          server.h
  TESTS calls_test.cc group_test.cc
  DEPS foundation/base foundation/env foundation/wire client/connection
  TEST_LIBS witan_fake_etcd
  TEST_DEPS foundation/env/testing)

# For other languages; not compiled. The library links no protobuf: format.cc describes the same messages.
target_sources(witan_recipes_messaging PRIVATE messaging.proto)
