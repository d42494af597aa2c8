// ServerContext: the parts of a Server that its connections use.
#pragma once

#include <cstdint>

#include "api/zookeeper/config_updates.h"
#include "api/zookeeper/digest_md5.h"
#include "api/zookeeper/four_letter_handler.h"
#include "api/zookeeper/liveness.h"
#include "api/zookeeper/options.h"
#include "api/zookeeper/path.h"
#include "api/zookeeper/root_znode.h"
#include "api/zookeeper/statistics.h"
#include "api/zookeeper/watches.h"
#include "core/node/client.h"
#include "core/serving/access/access_control.h"
#include "core/serving/memory_account.h"
#include "core/store/types.h"
#include "foundation/base/log.h"
#include "foundation/base/refusal_log.h"
#include "foundation/env/loop.h"
#include "foundation/env/turns.h"

namespace witan::api::zookeeper {

class Connection;

// Owns the connections of a loop.
class ConnectionOwner {
 public:
  virtual ~ConnectionOwner() = default;
  // Returns null if the connection was destroyed.
  virtual Connection* find(uint32_t connection) = 0;
  // Calls flush() of the connection before the end of this turn.
  virtual void flush_later(uint32_t connection) = 0;
  // The connection is closed. Destroys it, but not within this call.
  virtual void closed(uint32_t connection) = 0;
  // Session events are passed to this connection from now on.
  virtual void session_opened(uint32_t connection, store::LeaseId session) = 0;
};

// The interfaces through which the parts of the context call their server.
struct ServerCallbacks {
  ConnectionOwner& owner;
  WatchSink& watches;
  LivenessSink& liveness;
};

// Lives as long as the server of its loop, and outlives all callbacks of the client, so that they may refer to it.
struct ServerContext {
  ServerContext(env::Loop& api_loop, node::Client& node_client, const Options& settings, Logger logger,
                const ServerCallbacks& server);
  ServerContext(const ServerContext&) = delete;
  ServerContext& operator=(const ServerContext&) = delete;

  // The zxid of the newest change that this loop knows.
  int64_t zxid() const { return client.revision().value; }

  // ---- the member and the server
  env::Loop& loop;
  node::Client& client;
  const Options options;
  const Logger log;
  RefusalLog refusals{log, "the ZooKeeper port"};
  ConnectionOwner& owner;
  AccessControl access{loop, client, options.access};
  FourLetterHandler* words = nullptr;  // null: four-letter words are disabled

  // ---- the tree as clients see it
  const Root root;
  RootZnode root_znode;
  Watches watches;
  ConfigUpdates config;

  // ---- sessions
  Liveness liveness;
  bool read_only = false;       // no leader was known for a while, so that only read-only clients are served
  uint64_t local_sessions = 0;  // read-only sessions created on this loop
  NonceSource nonces;           // for SASL challenges

  env::Turns turns;  // encodes long replies in slices
  MemoryAccounts accounts{loop, options.memory, log};
  ServerStatistics counters;  // the totals; the server adds the other fields
  RequestTimes times;
  env::HotList clients;  // counts packets
};

}  // namespace witan::api::zookeeper
