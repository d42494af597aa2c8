# Small units let `./dev test node` answer within 30 s after a change. Other builds are faster with one unit.
if(WITAN_TESTS AND NOT WITAN_SANITIZE AND NOT WITAN_PLANTED_BUGS)
  set(WITAN_UNITY_SIZE 8)
endif()

witan_module(
  NAME node
  SOURCES bootstrap.cc calls.cc change_requests.cc client_snapshots.cc cluster_clock.cc consensus.cc data_directory.cc
          digest_checker.cc digests.cc identity.cc leader_stats.cc leadership_transfer.cc lease_deadlines.cc
          lease_ends.cc lessor.cc local_client.cc log_end_query.cc log_writer.cc measure.cc membership.cc
          membership_server.cc node.cc pending_proposals.cc proposal_appender.cc proposal_sender.cc raft_driver.cc
          read_executor.cc read_queue.cc record_publisher.cc snapshot_transfer.cc snapshots.cc state_machine.cc
          state_machine_snapshots.cc state_rebuild.cc subscribers.cc survivor.cc upkeep.cc
          first_level.cc level_raiser.cc member_levels.cc replay_check.cc
  HEADERS asker.h bootstrap.h caller.h calls.h change_listener.h change_requests.h client.h client_snapshots.h testing/fake_client.h
          cluster_clock.h consensus.h data_directory.h digest_checker.h digests.h identity.h leader_stats.h
          leadership_transfer.h lease_deadlines.h lease_ends.h lessor.h local_client.h log_end_query.h log_writer.h
          long_work.h member_calls.h member_change.h member_status.h membership.h membership_server.h node.h observer.h
          outcome.h pending_proposals.h proposal.h proposal_appender.h proposal_sender.h raft_driver.h
          testing/test_raft.h read_executor.h read_queue.h record_publisher.h remote.h snapshot_port.h
          snapshot_transfer.h snapshot_trigger.h snapshots.h state_client.h state_counters.h state_machine.h state_rebuild.h
          subscribers.h testing/test_client.h survivor.h testing/cluster.h upkeep.h
          first_level.h level_raiser.h member_levels.h replay_check.h
  TESTS access_test.cc calls_test.cc change_requests_test.cc change_test.cc cluster_clock_test.cc
        data_directory_test.cc digests_test.cc leader_stats_test.cc leadership_transfer_test.cc lease_deadlines_test.cc
        lease_end_test.cc lease_ends_test.cc log_end_query_test.cc long_work_test.cc membership_server_test.cc
        membership_test.cc node_test.cc pending_proposals_test.cc proposal_appender_test.cc proposal_sender_test.cc
        raft_driver_test.cc testing/test_raft.cc record_publisher_test.cc session_test.cc state_counters_test.cc
        state_rebuild_test.cc subscribers_test.cc survivor_test.cc testing/cluster.cc upkeep_test.cc
        feature_level_test.cc first_level_test.cc
  DEPS base env auth raft store wal peer
  TEST_DEPS env/testing
  TEST_LIBS witan_fake_client)

# The tests and fuzzers of the APIs use this client in place of a node.
add_library(witan_fake_client STATIC EXCLUDE_FROM_ALL testing/fake_client.cc)
witan_own_code(witan_fake_client)
target_precompile_headers(witan_fake_client REUSE_FROM witan_precompiled)
target_link_libraries(witan_fake_client PUBLIC witan_store witan_env_testing)
