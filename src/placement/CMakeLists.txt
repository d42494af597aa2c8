witan_module(
  NAME placement
  SOURCES keys.cc model.cc records.cc
  HEADERS controller.h definition_watch.h drain.h keys.h layout.h model.h participant.h records.h replicas.h
  DEPS base env wire client messaging
  TEST_DEPS env/testing
  PARTS planner)
