witan_module(
  NAME core/raft
  SOURCES configurations.cc core.cc describe.cc election.cc log.cc membership.cc pending_writes.cc quorum.cc reads.cc
          replication.cc roles.cc snapshot.cc term_spans.cc types.cc
  HEADERS configurations.h core.h log.h message.h pending_writes.h progress.h quorum.h raft.h roles.h single_node.h
          testing/cluster.h types.h distance.h
  TESTS configurations_test.cc flow_test.cc golden_test.cc log_test.cc peer_down_test.cc pending_writes_test.cc
        quorum_test.cc random_test.cc roles_test.cc testing/cluster.cc testing/cluster_test.cc thesis_test.cc
        term_spans_test.cc types_test.cc distance_test.cc
  DEPS foundation/base)

if(TARGET core_raft_test)
  target_compile_definitions(core_raft_test PRIVATE WITAN_GOLDEN="${CMAKE_CURRENT_SOURCE_DIR}/golden")
endif()
