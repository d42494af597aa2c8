witan_module(
  NAME tasks
  SOURCES keys.cc leader.cc observers.cc planner.cc producer.cc records.cc timetable.cc worker.cc
  HEADERS keys.h leader.h observers.h planner.h producer.h records.h timetable.h worker.h
  TESTS queue_test.cc records_test.cc timetable_test.cc ../client/testing/fake_etcd.cc
  DEPS base env wire client
  LIBS absl::strings
  TEST_DEPS env/testing)
