witan_module(
  NAME api/agent
  SOURCES access.cc agent.cc forwarder.cc last_answers.cc link.cc local_store.cc lookups.cc member_signer.cc
          presence.cc publisher.cc record_file.cc saved_state.cc saved_tokens.cc trial_sender.cc own_certificate.cc
          guarded_answers.cc guarded_lists.cc context_token.cc shared_bodies.cc
  HEADERS access.h agent.h forwarder.h last_answers.h link.h local_store.h lookups.h member_signer.h
          presence.h publisher.h record_file.h saved_state.h saved_tokens.h trial_sender.h testing/test_agent.h
          own_certificate.h guarded_answers.h guarded_lists.h context_token.h shared_bodies.h
  TESTS access_test.cc forwarder_test.cc last_answers_test.cc lookups_test.cc publisher_test.cc own_certificate_test.cc
        guarded_lists_test.cc shared_bodies_test.cc link_test.cc
  DEPS foundation/base foundation/env core/auth core/store foundation/wire services/registry services/mesh core/serving
       services/discovery services/dns api/consul
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings)
