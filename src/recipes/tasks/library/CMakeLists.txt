witan_part(SOURCES backlog.cc conversions.cc queue.cc sample_task.cc schedules.cc work.cc zones.cc
           HEADERS conversions.h queue_state.h task_run.h zones.h
           TESTS queue_test.cc zones_test.cc DEPS recipes/tasks LIBS
                   absl::time)
