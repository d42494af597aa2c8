witan_module(
  NAME env
  SOURCES address.cc metrics.cc
  HEADERS address.h connection_counts.h datagram_socket.h dialer.h disk.h launcher.h loop.h machine.h metrics.h
          network.h once_per_turn.h operation.h timer.h turns.h
  TESTS env_test.cc metrics_test.cc turns_test.cc
  DEPS base
  PUBLIC_LIBS absl::btree)
