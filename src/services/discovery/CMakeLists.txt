witan_module(
  NAME services/discovery
  SOURCES check_secrets.cc
          clearance.cc committer.cc configured.cc definitions.cc draft.cc entries.cc identity.cc live_view.cc proxies.cc
          reaper.cc registration.cc rows.cc view.cc filter.cc proxy_choice.cc deregistrations.cc loss_recorder.cc
          service_health.cc session_owner.cc
  HEADERS check_secrets.h
          clearance.h committer.h configured.h definitions.h draft.h entries.h identity.h live_view.h options.h
          proxies.h
          reaper.h registration.h rows.h view.h testing/test_registry.h filter.h proxy_choice.h host_or_address.h
          deregistrations.h loss_recorder.h service_health.h session_owner.h
  TESTS check_secrets_test.cc configured_test.cc identity_test.cc live_view_test.cc
        committer_test.cc entries_test.cc reaper_test.cc registration_test.cc view_test.cc filter_test.cc
        proxy_choice_test.cc loss_recorder_test.cc
  DEPS foundation/base foundation/env core/auth core/store foundation/wire services/registry core/serving
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings witan::re2)
