witan_module(
  NAME recipes/placement
  SOURCES board.cc controller.cc decision.cc definition_watch.cc drain.cc holder_lookup.cc holder_reads.cc
          holder_set.cc holders.cc keys.cc loss.cc model.cc participant.cc partition.cc records.cc reconciler.cc
          replicas.cc
          participant_table.cc routed_call.cc routes.cc partition_view.cc tracking.cc
          comparison.cc extension_fields.cc inquiry_writes.cc version_answers.cc weights.cc number_texts.cc ceilings.cc
  HEADERS board.h controller.h decision.h definition_watch.h drain.h holder_lookup.h holder_reads.h holder_set.h
          holders.h keys.h layout.h loss.h model.h participant.h partition.h records.h reconciler.h replicas.h
          participant_table.h
          routed_call.h routes.h partition_view.h testing/programs.h tracking.h
          comparison.h extension_fields.h inquiry_writes.h version_answers.h weights.h number_texts.h ceilings.h
          testing/one_partition.h
  TESTS holders_test.cc participant_test.cc records_test.cc comparison_test.cc resuming_test.cc
  DEPS foundation/base foundation/env foundation/wire client/connection recipes/messaging
  TEST_LIBS witan_fake_etcd
  TEST_DEPS foundation/env/testing
  PARTS planner)
