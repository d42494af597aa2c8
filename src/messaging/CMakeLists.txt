witan_module(
  NAME messaging
  SOURCES broadcaster.cc caller.cc directory.cc follower.cc format.cc gather.cc link.cc membership.cc roster.cc server.cc
  HEADERS broadcaster.h caller.h directory.h event.h follower.h format.h gather.h link.h membership.h roster.h server.h
  TESTS calls_test.cc group_test.cc ../client/testing/fake_etcd.cc
  DEPS base env wire client
  TEST_DEPS env/testing)

# For other languages; not compiled. The library links no protobuf: format.cc describes the same messages.
target_sources(witan_messaging PRIVATE messaging.proto)
