witan_module(
  NAME cli
  SOURCES client_command.cc ending.cc hold.cc key_text.cc keys.cc program.cc query_cluster.cc send_requests.cc
          signal_queue.cc status.cc watchdog.cc
          consul_catalog.cc consul_client.cc consul_command.cc consul_contender.cc consul_kv.cc consul_lock.cc
          go_flags.cc
  HEADERS actions.h client_command.h ending.h key_text.h program.h send_requests.h signal_queue.h status.h watchdog.h
          consul_actions.h consul_client.h consul_command.h consul_contender.h go_flags.h
  TESTS key_text_test.cc program_test.cc status_test.cc
  DEPS base env wire proto os library
  LIBS absl::strings)

if(TARGET witan_cli)
  target_compile_options(witan_cli PRIVATE ${WITAN_COLD_FLAGS})
endif()
