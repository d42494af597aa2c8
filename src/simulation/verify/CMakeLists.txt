witan_module(
  NAME simulation/verify
  SOURCES access.cc
          consul.cc counter.cc describe.cc feed.cc group.cc holding.cc kv.cc lease.cc ledger.cc linearizability.cc
          mutex.cc progress.cc session.cc session_log.cc truth.cc violation.cc watch.cc wing_gong.cc znode_watch.cc znodes.cc
  HEADERS access.h consul.h counter.h feed.h group.h holding.h kv.h lease.h ledger.h linearizability.h mutex.h progress.h
          session.h testing/session_story.h testing/helpers.h truth.h violation.h watch.h wing_gong.h znode_watch.h znodes.h
  TESTS access_test.cc consul_test.cc counter_test.cc feed_test.cc group_test.cc holding_test.cc kv_test.cc
        lease_test.cc
        ledger_test.cc linearizability_test.cc mutex_test.cc progress_test.cc session_test.cc violation_test.cc watch_test.cc
        wing_gong_test.cc znode_watch_test.cc
  DEPS foundation/base
  PARTS datacenters
        ../../recipes/configuration/verify ../../recipes/messaging/verify ../../recipes/mirror/verify
        ../../recipes/placement/verify ../../recipes/tasks/verify)
