witan_part(
  SOURCES barrier.cc semaphore.cc shared_mutex.cc waiting.cc
  HEADERS waiting.h
  TESTS synchronization_test.cc)
