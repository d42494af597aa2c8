witan_module(
  NAME foundation/env
  SOURCES activity.cc address.cc metrics.cc memory_budget.cc memory_queue.cc memory_turns.cc name_service.cc
          shared_name.cc failed_addresses.cc
  HEADERS cluster_time.h
          process_metric.h
          activity.h address.h connection_counts.h datagram_socket.h dialer.h disk.h launcher.h loop.h machine.h
          metrics.h
          network.h once_per_turn.h operation.h timer.h tls_rejection.h turns.h replace_file.h memory_budget.h
          fair_queue.h memory_queue.h memory_turns.h bytes_by_sender.h name_service.h shared_name.h failed_addresses.h
  TESTS activity_test.cc env_test.cc metrics_test.cc turns_test.cc
  DEPS foundation/base
  PUBLIC_LIBS absl::btree absl::flat_hash_map
  LIBS absl::strings)
