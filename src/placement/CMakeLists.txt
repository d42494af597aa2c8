witan_module(
  NAME placement
  SOURCES board.cc controller.cc decision.cc definition_watch.cc drain.cc keys.cc model.cc participant.cc partition.cc
          records.cc reign.cc replicas.cc roster.cc routed_call.cc routes.cc
  HEADERS board.h controller.h decision.h definition_watch.h drain.h keys.h layout.h model.h participant.h partition.h
          records.h reign.h replicas.h roster.h routed_call.h routes.h
  TESTS participant_test.cc records_test.cc ../client/testing/fake_etcd.cc
  DEPS base env wire client messaging
  TEST_DEPS env/testing
  PARTS planner)
