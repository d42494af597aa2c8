witan_part(
  SOURCES calls.cc control.cc messenger.cc service.cc shared_loop.cc subscribers.cc
  HEADERS calls.h control.h service.h shared_loop.h subscribers.h
  TESTS messenger_test.cc
  DEPS messaging)
