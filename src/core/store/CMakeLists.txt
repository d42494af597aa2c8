witan_module(
  NAME core/store
  SOURCES access_table.cc acl.cc apply.cc authorize.cc batch_writer.cc builder.cc child_walk.cc command.cc compaction.cc
          derived.cc directory.cc quota_limits.cc quota_plan.cc
          hash_reader.cc hidden_table.cc history.cc index.cc lease_readers.cc lease_table.cc new_cluster.cc path.cc
          quota.cc scan.cc snapshot_decoder.cc snapshot_encoder.cc store.cc txn.cc txn_reader.cc version_chain.cc
          znode_reads.cc znode_table.cc znode_txn.cc znodes.cc feature_level.cc former_acls.cc history_builder.cc
          lease_holder.cc types.cc prefix_quotas.cc late_ranges.cc past.cc revert.cc znode_history.cc
          restore_step.cc revert_forecast.cc child_cache.cc name_list.cc range_count.cc range_index.cc
  HEADERS access_table.h accounting.h acl.h alarm_table.h authorize.h batch_writer.h builder.h child_walk.h command.h
          command_layout.h restore_record.h restore_step.h quota_limits.h
          derived.h digest.h directory.h hidden_table.h history.h index.h lease_table.h testing/model.h path.h pins.h
          quota.h readers.h scan.h sliced_sort.h snapshot.h snapshot_layout.h state.h store.h table.h testing/tester.h
          txn.h types.h version_chain.h znode_events.h znode_table.h testing/tree.h znode_txn.h znodes.h feature_level.h
          former_acls.h history_builder.h lease_holder.h prefix_quotas.h late_ranges.h past.h recovery_commands.h
          revert.h stamp_lead.h znode_history.h child_cache.h name_list.h range_count.h range_index.h
  TESTS access_test.cc acl_test.cc builder_test.cc command_test.cc directory_test.cc history_test.cc index_test.cc
        types_test.cc lease_end_test.cc lease_holder_test.cc restore_step_test.cc prefix_memory_test.cc
        testing/model.cc new_cluster_test.cc quota_test.cc random_test.cc session_test.cc snapshot_test.cc store_test.cc
        table_test.cc znode_txn_test.cc feature_level_test.cc prefix_quotas_test.cc child_cache_test.cc
        aged_reads_test.cc range_index_test.cc
  DEPS foundation/base core/auth
  LIBS absl::btree
  PUBLIC_LIBS absl::flat_hash_map absl::inlined_vector)

# The description of commands in protobuf's language; only the tests use the classes it generates.
witan_proto(MODULE core/store PROTOS command.proto TESTS_ONLY)
