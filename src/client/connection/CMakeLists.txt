witan_module(
  NAME client/connection
  SOURCES api.cc batcher.cc cache.cc channel.cc counter.cc election.cc followed_service.cc group.cc held_keys.cc
          listing.cc login.cc messages.cc picker.cc queue.cc range_follower.cc registration.cc registry.cc
          instance_set.cc reporter.cc
          service_index.cc session.cc table.cc watch.cc watch_stream.cc
          pager.cc rejections.cc server_version.cc state_proof.cc troubles.cc view_watch.cc releases.cc
          guarded_service.cc instance_file.cc denial.cc error_kind.cc resumption.cc connector.cc ping_schedule.cc
  HEADERS api.h backoff.h cache.h channel.h counter.h election.h group.h listing.h login.h messages.h mutex.h queue.h
          followed_service.h held_keys.h picker.h registration.h registry.h instance_set.h service_index.h
          batcher.h names.h range_follower.h session.h slices.h table.h testing/fake_etcd.h watch.h watch_stream.h
          grpc_timeout.h pager.h rejections.h server_version.h state_proof.h troubles.h view_watch.h releases.h busy.h
          guarded_service.h instance_file.h denial.h error_kind.h resumption.h connector.h ping_schedule.h
          instance_slots.h reporter.h
  TESTS api_test.cc cache_test.cc channel_test.cc counter_test.cc election_test.cc group_test.cc listing_test.cc
        login_test.cc messages_test.cc queue_test.cc session_test.cc table_test.cc
        held_keys_test.cc picker_test.cc registry_test.cc watch_stream_test.cc watch_test.cc
        deadline_test.cc rejections_test.cc view_watch_test.cc releases_test.cc guarded_service_test.cc
        error_kind_test.cc resumption_test.cc failover_test.cc
  DEPS foundation/base foundation/env foundation/wire services/registry
  LIBS absl::flat_hash_set absl::strings
  TEST_LIBS witan_fake_etcd
  TEST_DEPS foundation/env/testing foundation/proto
  PARTS synchronization)

# The tests of this module and of the recipes use this model in place of a server.
witan_test_double(witan_fake_etcd testing/fake_etcd.cc witan_client_connection)
