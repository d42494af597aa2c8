witan_module(
  NAME core/peer
  SOURCES attempt.cc codec.cc context.cc frame.cc handshake.cc inbound.cc joiner.cc link.cc outbound.cc peers.cc
          snapshot_receiver.cc snapshot_sender.cc move_check.cc
  HEADERS attempt.h codec.h context.h frame.h handshake.h inbound.h joiner.h link.h outbound.h peer.h
          snapshot_receiver.h snapshot_sender.h move_check.h testing/member.h
  TESTS codec_test.cc frame_test.cc handshake_test.cc peers_test.cc snapshot_test.cc move_check_test.cc
  DEPS foundation/base foundation/env core/raft
  TEST_DEPS foundation/env/testing)
