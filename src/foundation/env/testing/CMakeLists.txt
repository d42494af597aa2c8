witan_module(
  NAME foundation/env/testing
  SOURCES loop.cc memory_disk.cc network.cc scheduler.cc task_queue.cc test_network.cc
  HEADERS fake_socket.h loop.h memory_disk.h network.h scheduler.h task_queue.h test_loop.h test_network.h
  TESTS loop_test.cc memory_disk_test.cc network_test.cc test_loop_test.cc test_network_test.cc
  DEPS foundation/base foundation/env)
