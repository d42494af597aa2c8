witan_module(
  NAME api/etcd
  SOURCES access_check.cc auth.cc auth_roles.cc auth_users.cc callers.cc cluster.cc connection.cc counts.cc
          token_of_grant.cc check_status.cc
          delete_guard.cc
          election.cc encode.cc errors.cc event.cc header.cc health.cc
          http.cc kv.cc large_reads.cc lease.cc lock.cc long_answer.cc lower.cc maintenance.cc member_urls.cc
          methods.cc page_calls.cc queue_call.cc reads_many.cc request.cc server.cc service.cc snapshot.cc
          snapshot_padding.cc mirrors.cc
          access_trial.cc audit_target.cc reserve.cc watch.cc quotas.cc keep_alive.cc large_requests.cc archive.cc
          history.cc access_explain.cc access_issue.cc
  HEADERS audit_target.h auth_calls.h call.h callers.h connection.h counts.h delete_guard.h token_of_grant.h
          encode.h errors.h event.h handlers.h header.h http.h large_reads.h long_answer.h
          lower.h member_urls.h options.h page_calls.h queue_call.h reads_many.h request.h server.h service.h
          snapshot_padding.h check_status.h
          reserve.h testing/test_api.h watch_hub.h watch_stream.h large_requests.h snapshot_container.h
  TESTS codec_test.cc errors_test.cc http_test.cc kv_test.cc large_reads_test.cc large_requests_test.cc queue_test.cc
        server_test.cc services_test.cc testing/test_api.cc watch_model_test.cc watch_test.cc
  ALONE codec_test.cc # The other tests use generated classes with the same names as our requests.
  DEPS foundation/base foundation/env core/auth core/store foundation/wire foundation/proto core/serving services/undo
       services/status services/registry
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS absl::strings
  PUBLIC_LIBS absl::flat_hash_map
  PARTS gateway)
