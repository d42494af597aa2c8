// ZooKeeperFrontEnd: the ZooKeeper server of one loop, with its interfaces for operators: the four-letter words and the
// AdminServer.
#pragma once

#include <memory>

#include "api/zookeeper/admin.h"
#include "api/zookeeper/four_letter_commands.h"
#include "api/zookeeper/operators.h"
#include "api/zookeeper/options.h"
#include "api/zookeeper/server.h"
#include "core/serving/front_end.h"
#include "foundation/base/log.h"
#include "foundation/env/connection_counts.h"

namespace witan::api::zookeeper {

// The objects behind the pointers are shared by all loops and must outlive their front ends.
struct FrontEndOptions {
  Options options;
  std::shared_ptr<const ServerInfo> info;
  LoopHandles handles;
  env::Machine* machine = nullptr;  // may be null
  const env::Metrics* metrics = nullptr;
  env::ConnectionCounts* addresses = nullptr;
  AdminOptions admin;
};

class ZooKeeperFrontEnd final : public FrontEnd {
 public:
  // Sets the servers of `handle`, the entry of this loop in FrontEndOptions::handles.
  ZooKeeperFrontEnd(env::Loop& loop, node::Client& client, const FrontEndOptions& options, LoopHandle& handle,
                    const Logger& log);

  void accept(std::unique_ptr<env::Connection> connection) override { server_.accept(std::move(connection)); }
  // Also closes the connections of the AdminServer.
  void stop(Task done) override;
  void measure(env::MetricPage& page) override;

 private:
  Server server_;
  Operators operators_;
  FourLetterCommands words_;
  AdminServer admin_;
};

// Passes connections to the AdminServer of a loop. Requires that the loop's front end is created before the first one.
env::AcceptTarget admin_target(std::shared_ptr<LoopHandle> handle);

}  // namespace witan::api::zookeeper
