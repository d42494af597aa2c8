witan_module(
  NAME simulation/sim
  SOURCES channel.cc checkers.cc cluster_key.cc consul_client.cc consul_workloads.cc deaf_client.cc disk.cc etcd.cc
          journal.cc kv_client.cc leader_churn.cc lease_client.cc library_client.cc lock_client.cc member.cc nemesis.cc
          observer.cc operator.cc plan.cc program.cc quota_filler.cc recorded_recipes.cc strangers.cc watcher.cc
          world.cc
          znode_client.cc znode_lock_client.cc zookeeper.cc zookeeper_client.cc
          ../../api/zookeeper/testing/client_codec.cc greedy_client.cc spare_keeper.cc
  HEADERS channel.h cluster_key.h consul_client.h disk.h etcd.h history.h journal.h leader_churn.h lease_holder.h
          member.h nemesis.h observer.h operator.h plan.h program.h recorded_recipes.h testing/scenario.h strangers.h
          recipe_history.h system.h workload.h world.h znode_workload.h zookeeper.h zookeeper_client.h spare_keeper.h
  TESTS cluster_key_test.cc determinism_test.cc disk_test.cc lock_client_test.cc plan_test.cc testing/scenario.cc
        scenarios/clocks_test.cc scenarios/consul_test.cc scenarios/copies_test.cc scenarios/deaf_clients_test.cc
        scenarios/disks_test.cc scenarios/durability_test.cc scenarios/failover_test.cc scenarios/leases_test.cc
        scenarios/library_test.cc scenarios/main.cc scenarios/members_test.cc scenarios/reads_test.cc
        scenarios/sessions_test.cc scenarios/snapshots_test.cc scenarios/strangers_test.cc scenarios/watches_test.cc
        scenarios/greedy_clients_test.cc scenarios/spares_test.cc scenarios/slow_leader_test.cc
        scenarios/lasting_faults_test.cc
  DEPS services/status
       foundation/base foundation/env foundation/env/testing foundation/os core/raft core/store foundation/wire core/wal
       core/peer core/node foundation/proto client/connection api/etcd api/zookeeper api/consul simulation/verify
  PARTS verdicts access changes datacenters lasting machines restores
        ../../recipes/configuration/sim ../../recipes/messaging/sim ../../recipes/mirror/sim ../../recipes/placement/sim
        ../../recipes/tasks/sim)

# As the server; sanitizers bring an allocator of their own.
set(allocator witan::jemalloc)
if(WITAN_SANITIZE)
  set(allocator "")
endif()
witan_program(NAME witan-sim SOURCES main.cc DEPS simulation/sim LIBS ${allocator})
