witan_module(
  NAME program/cli
  SOURCES client_command.cc consul_catalog.cc consul_command.cc consul_contender.cc consul_kv.cc
          consul_lock.cc ending.cc hold.cc key_text.cc keys.cc program.cc query_cluster.cc send_requests.cc
          key_listener.cc services.cc signal_queue.cc status.cc subcommand.cc terminal.cc consul_flags.cc
          follow_service.cc register.cc reloaded_file.cc connection_advice.cc seed_addresses.cc remote_identity.cc
          idle_flags.cc flag_rules.cc metrics_port.cc
  HEADERS actions.h client_command.h consul_actions.h consul_command.h consul_contender.h ending.h key_text.h program.h
          send_requests.h signal_queue.h status.h terminal.h key_listener.h subcommand.h consul_flags.h until_signal.h
          query_cluster.h testing/faulty_cluster.h follow_service.h reloaded_file.h connection_advice.h
          seed_addresses.h remote_identity.h idle_flags.h flag_rules.h keep_trying.h metrics_port.h
  TESTS key_text_test.cc program_test.cc signal_queue_test.cc status_test.cc testing/faulty_cluster.cc
        verdicts_test.cc
  ALONE testing/faulty_cluster.cc verdicts_test.cc
  TEST_DEPS foundation/env/testing core/node api/etcd
  DEPS foundation/base foundation/env foundation/wire foundation/proto services/status services/registry foundation/os
       client/library foundation/http program/settings services/mesh core/serving
  LIBS absl::strings absl::time
  PARTS access cluster import inventory mesh operators recovery setup ../../recipes/configuration/commands
         ../../recipes/messaging/commands ../../recipes/mirror/commands
        ../../recipes/placement/commands ../../recipes/tasks/commands)
