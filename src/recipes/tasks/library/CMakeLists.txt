witan_part(SOURCES backlog.cc conversions.cc queue.cc schedules.cc work.cc zones.cc
           HEADERS conversions.h queue_state.h zones.h TESTS queue_test.cc zones_test.cc DEPS recipes/tasks LIBS
                   absl::time)
