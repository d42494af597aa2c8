witan_module(
  NAME services/watches
  SOURCES watch.cc watch_handler.cc watch_query.cc watch_runner.cc
  HEADERS watch.h watch_handler.h watch_query.h watch_runner.h
  TESTS watch_test.cc
  DEPS foundation/http foundation/os services/discovery)
