witan_part(SOURCES conversions.cc queue.cc work.cc HEADERS conversions.h queue_state.h TESTS queue_test.cc DEPS tasks)
