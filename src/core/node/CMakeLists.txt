# Small units let `./dev test node` answer within 30 s after a change. Other builds are faster with one unit.
if(WITAN_TESTS AND NOT WITAN_SANITIZE AND NOT WITAN_PLANTED_BUGS)
  set(WITAN_UNITY_SIZE 8)
endif()

witan_module(
  NAME core/node
  SOURCES state/reporters.cc
          bootstrap.cc calls.cc data_directory.cc first_level.cc identity.cc membership.cc node.cc standing.cc
          new_history.cc survivor.cc
          api/local_client.cc
          consensus/change_requests.cc consensus/cluster_clock.cc consensus/consensus.cc consensus/leader_stats.cc
          consensus/leadership_transfer.cc consensus/log_end_query.cc consensus/log_writer.cc consensus/member_levels.cc
          consensus/membership_server.cc consensus/proposal_appender.cc consensus/proposal_sender.cc
          consensus/raft_driver.cc consensus/record_publisher.cc consensus/snapshot_transfer.cc
          state/access_trial.cc state/restore_steps.cc
          state/client_queries.cc state/client_snapshots.cc state/digest_checker.cc state/digests.cc
          state/known_members.cc state/lease_deadlines.cc state/lease_ends.cc state/lessor.cc state/level_raiser.cc
          state/measure.cc state/pending_proposals.cc state/proposer.cc state/read_executor.cc state/read_queue.cc
          state/replay_check.cc state/request_times.cc state/snapshots.cc state/state_machine.cc
          state/state_machine_snapshots.cc
          state/state_rebuild.cc state/subscribers.cc state/upkeep.cc state/write_turns.cc state/write_admission.cc
          state/log_reader.cc consensus/autopilot.cc consensus/follower_watch.cc founding/candidacy.cc
          founding/verdict.cc founding/search.cc founding/server_report.cc consensus/admissions.cc
          consensus/pace_watch.cc consensus/pruning.cc consensus/member_finder.cc naming_log.cc
          founding/peer_messenger.cc founding/first_start.cc founding/origin.cc founding/arrival.cc
          founding/lineage.cc founding/start_check.cc founding/drill.cc founding/recovery.cc address_file.cc
          consensus/inquiry.cc consensus/succession.cc consensus/vote_gate.cc consensus/seed_watch.cc
          consensus/leader_calls.cc consensus/progress_rules.cc consensus/progress_watch.cc
  HEADERS state/reporters.h
          bootstrap.h caller.h calls.h change_listener.h client.h data_directory.h first_level.h identity.h
          member_change.h member_status.h membership.h node.h observer.h outcome.h requester.h standing.h state_client.h
          new_history.h survivor.h
          api/local_client.h
          consensus/change_requests.h consensus/cluster_clock.h consensus/consensus.h consensus/leader_stats.h
          consensus/leadership_transfer.h consensus/log_end_query.h consensus/log_writer.h consensus/member_levels.h
          consensus/membership_server.h consensus/proposal_appender.h consensus/proposal_sender.h
          consensus/raft_driver.h consensus/record_publisher.h consensus/snapshot_port.h consensus/snapshot_transfer.h
          consensus/log_hold.h
          ports/asker.h ports/client_port.h ports/consensus_port.h ports/member_calls.h ports/proposal.h
          ports/query_port.h ports/remote.h ports/state_port.h ports/change_page.h
          state/access_trial.h state/restore_steps.h
          state/backup_age.h
          state/client_queries.h state/client_snapshots.h state/digest_checker.h state/digests.h state/known_members.h
          state/lease_deadlines.h state/lease_ends.h state/lessor.h state/level_raiser.h state/long_work.h
          state/pending_proposals.h state/proposer.h state/read_executor.h state/read_queue.h state/replay_check.h
          state/request_times.h
          state/session_order.h state/snapshot_trigger.h state/snapshots.h state/state_counters.h state/state_machine.h
          state/state_rebuild.h state/subscribers.h state/upkeep.h
          testing/cluster.h testing/fake_client.h testing/test_client.h testing/test_raft.h ports/sender.h
          state/write_turns.h state/write_admission.h state/log_reader.h consensus/autopilot.h
          consensus/follower_watch.h founding/candidacy.h founding/verdict.h founding/search.h
          founding/server_report.h consensus/admissions.h consensus/pace_watch.h consensus/pruning.h
          consensus/member_finder.h naming_log.h founding/peer_messenger.h founding/first_start.h founding/origin.h
          founding/arrival.h founding/lineage.h founding/start_check.h founding/drill.h founding/recovery.h address_file.h
          consensus/inquiry.h consensus/succession.h consensus/vote_gate.h consensus/seed_watch.h
          consensus/leader_calls.h consensus/progress_rules.h consensus/progress_watch.h member_progress.h
  TESTS access_test.cc calls_test.cc change_test.cc data_directory_test.cc feature_level_test.cc first_level_test.cc
        lease_end_test.cc membership_test.cc node_test.cc requester_test.cc session_test.cc standing_test.cc
        new_history_test.cc survivor_test.cc founding/verdict_test.cc
        consensus/change_requests_test.cc consensus/cluster_clock_test.cc consensus/leader_stats_test.cc
        consensus/leadership_transfer_test.cc consensus/log_end_query_test.cc consensus/membership_server_test.cc
        consensus/proposal_appender_test.cc consensus/proposal_sender_test.cc consensus/raft_driver_test.cc
        consensus/record_publisher_test.cc consensus/progress_rules_test.cc
        state/digests_test.cc state/lease_deadlines_test.cc state/lease_ends_test.cc state/long_work_test.cc
        state/pending_proposals_test.cc state/request_times_test.cc state/state_counters_test.cc
        state/state_rebuild_test.cc state/backup_age_test.cc state/read_queue_test.cc
        state/subscribers_test.cc state/subscribers_model_test.cc state/upkeep_test.cc
        testing/cluster.cc testing/test_raft.cc state/write_turns_test.cc sharing_test.cc
  DEPS foundation/base foundation/env foundation/wire core/auth core/raft core/store core/wal core/peer
  LIBS absl::strings
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client)

# The tests and fuzzers of the APIs use this client in place of a node.
witan_test_double(witan_fake_client testing/fake_client.cc witan_core_store)
