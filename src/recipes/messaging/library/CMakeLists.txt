witan_part(
  SOURCES calls.cc control.cc group_network.cc messenger.cc service.cc shared_loop.cc subscribers.cc
  HEADERS calls.h control.h group_network.h service.h shared_loop.h subscribers.h
  TESTS messenger_test.cc
  DEPS recipes/messaging)
