// Options of the ZooKeeper API of one member.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include <vector>
#include "api/zookeeper/digest_md5.h"
#include "api/zookeeper/kerberos/acceptor.h"
#include "core/serving/access/options.h"
#include "foundation/base/time.h"
#include "foundation/env/memory_budget.h"
#include "foundation/wire/zookeeper_frames.h"

namespace witan::api::zookeeper {

struct Options {
  // ZooKeeper's unit of time. Session timeouts are between 2 and 20 ticks, unless the next two settings say otherwise.
  Duration tick = milliseconds(2000);
  Duration min_session{};  // 0: two ticks
  Duration max_session{};  // 0: twenty ticks
  // The znode that clients see as "/".
  std::string root = "/";
  // The digest id of the superuser, whom no ACL restricts: "user:" + base64(SHA-1). Empty: there is no superuser.
  std::string super_digest;
  bool digest_logins = true;  // false: auth packets of the scheme digest fail
  // Users that can authenticate by SASL (DIGEST-MD5); their identity is "sasl:user". Null: SASL is off. A SASL request
  // then receives a null token, and the client continues without authentication.
  std::shared_ptr<const SaslUsers> sasl_users;
  // Replaces the passwords of `sasl_users`, which must not be null then. Its exchanges run on `kerberos_loop`, which
  // must stop before the API loops are destroyed.
  KerberosAcceptor kerberos;
  env::Loop* kerberos_loop = nullptr;
  std::string x509_super;  // the subject of the superuser's certificate; empty: none
  // A request of a client without an identity of one of these schemes closes its connection. Empty: no such rule.
  std::vector<std::string> required_schemes;
  // Delay before a failed SASL authentication is rejected, so that guessing passwords is slow. In addition, kazoo's
  // start() reports a rejection that arrives at once as a lost connection.
  Duration sasl_refused_after = milliseconds(100);
  // Whether ACLs may contain identities of the scheme "sasl".
  bool sasl_ids = false;
  // An unpredictable number that is different on each loop. SASL challenges are derived from it.
  uint64_t secret = 0;
  // Connections from one address, counted over all loops that share their counts (Server::share_addresses). Further
  // ones are closed at once. 0: no limit.
  size_t max_connections_per_address = 60;
  size_t max_connections = 20'000;  // of this loop; further ones are closed at once
  // A longer packet closes its connection (jute.maxbuffer).
  uint32_t max_packet = wire::kDefaultMaxPacket;
  // Whether clients that accept a read-only server are served while there is no leader, and after how long.
  bool read_only = false;
  Duration read_only_after = seconds(2);
  bool hides_client_ips = false;  // in /zookeeper/config; see config_znode.h
  // Whether clients with write permission for /zookeeper/config may change the membership (reconfig).
  bool reconfig = false;
  // A connection that has no session after this time is closed.
  Duration session_within = seconds(10);
  // Unanswered requests of one connection, and their bytes. Reading from the connection pauses above either limit.
  size_t max_outstanding = 256;
  size_t max_outstanding_bytes = size_t{4} << 20;
  // Unsent bytes of a connection above which its next request is not started.
  size_t socket_high = size_t{1} << 20;
  // Unsent bytes above which the next event closes the connection. The client then reconnects and restores its watches.
  size_t max_unsent = size_t{16} << 20;
  size_t max_watched_paths = 1'000'000;  // of one connection; a further one closes the connection
  size_t max_identities = 64;            // of one connection; further authentications fail
  Duration stop_grace = seconds(2);      // time to send the remaining replies when the server stops
  env::MemoryBudget memory;              // above its limit, a large reply closes its connection

  AccessOptions access;

  Duration shortest_session() const { return min_session > Duration(0) ? min_session : 2 * tick; }
  Duration longest_session() const {
    return std::max(shortest_session(), max_session > Duration(0) ? max_session : 20 * tick);
  }
  // Interval between renewal reports to the leader (core L6). A connection is closed after half of its session's
  // timeout without acknowledgement (core L6a), so several reports must fit into half of the shortest timeout.
  Duration report_interval() const {
    return std::clamp<Duration>(shortest_session() / 8, milliseconds(20), milliseconds(500));
  }
};

}  // namespace witan::api::zookeeper
