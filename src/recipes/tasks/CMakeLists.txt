witan_module(
  NAME recipes/tasks
  SOURCES attempts.cc backlog.cc bulk.cc claim.cc clock.cc cron.cc intake.cc keys.cc leader.cc observers.cc planner.cc
          producer.cc purge.cc records.cc registration.cc task_line.cc ticker.cc timetable.cc worker.cc
          worker_context.cc worker_pool.cc
  HEADERS attempts.h backlog.h bulk.h claim.h clock.h cron.h intake.h keys.h leader.h observers.h planner.h producer.h
          purge.h quota.h records.h registration.h step.h task_line.h testing/queue_fixture.h ticker.h timetable.h
          worker.h worker_context.h worker_pool.h
  TESTS backlog_test.cc clock_test.cc queue_test.cc records_test.cc task_line_test.cc ticker_test.cc timetable_test.cc
        worker_pool_test.cc worker_test.cc
  DEPS foundation/base foundation/env foundation/wire client/connection
  LIBS absl::strings
  TEST_LIBS witan_fake_etcd
  TEST_DEPS foundation/env/testing)
