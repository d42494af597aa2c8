witan_module(
  NAME sim
  SOURCES channel.cc checkers.cc cluster_key.cc consul_client.cc consul_workloads.cc deaf_client.cc disk.cc etcd.cc
          journal.cc kv_client.cc leader_churn.cc lease_client.cc library_client.cc lock_client.cc member.cc nemesis.cc
          observer.cc operator.cc plan.cc program.cc quota_filler.cc recorded_recipes.cc strangers.cc watcher.cc world.cc
          znode_client.cc znode_lock_client.cc zookeeper.cc zookeeper_client.cc ../api/zookeeper/testing/client_codec.cc
  HEADERS channel.h cluster_key.h consul_client.h disk.h etcd.h history.h journal.h leader_churn.h lease_holder.h
          member.h nemesis.h observer.h operator.h plan.h program.h recorded_recipes.h testing/scenario.h strangers.h
          recipe_history.h system.h workload.h world.h znode_workload.h zookeeper.h zookeeper_client.h
  TESTS cluster_key_test.cc determinism_test.cc disk_test.cc lock_client_test.cc plan_test.cc testing/scenario.cc
        scenarios/clocks_test.cc scenarios/consul_test.cc scenarios/copies_test.cc scenarios/deaf_clients_test.cc
        scenarios/disks_test.cc scenarios/durability_test.cc scenarios/failover_test.cc scenarios/leases_test.cc
        scenarios/library_test.cc scenarios/main.cc scenarios/members_test.cc scenarios/reads_test.cc
        scenarios/sessions_test.cc scenarios/snapshots_test.cc scenarios/strangers_test.cc scenarios/watches_test.cc
  DEPS base env env/testing os raft store wire wal peer node proto client api/etcd api/zookeeper api/consul verify
  PARTS access configuration datacenters messaging mirror placement tasks)

# As the server; sanitizers bring an allocator of their own.
set(allocator witan::jemalloc)
if(WITAN_SANITIZE)
  set(allocator "")
endif()
witan_program(NAME witan-sim SOURCES main.cc DEPS sim LIBS ${allocator})
