// Handshake: the decisions of a server about a connect request, which opens a session or attaches the connection to an
// existing one. In ZooKeeper: ZooKeeperServer.processConnectRequest. The functions are pure; Connection carries out
// their decisions.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <variant>

#include "api/zookeeper/reply_codec.h"
#include "api/zookeeper/request_codec.h"
#include "core/node/outcome.h"
#include "core/store/command.h"
#include "core/store/types.h"

namespace witan::api::zookeeper {

// The session of a connection.
struct Session {
  store::LeaseId id;
  uint64_t generation = 0;  // of the attach to this connection (core L5)
  int64_t timeout_ms = 0;
  bool read_only = false;  // a local session, which exists only on this member
};

// The state of the member on which the answer to a connect request depends.
struct HandshakeState {
  int64_t zxid = 0;
  uint32_t member = 0;           // the member's number; 0: not known yet
  uint64_t cluster = 0;          // the cluster's id
  bool read_only = false;        // no leader is known, so that only read-only clients are served
  uint64_t local_sessions = 0;   // local sessions opened before
  int64_t shortest_timeout = 0;  // limits of the session timeout, in ms
  int64_t longest_timeout = 0;
  std::string_view secret;  // auth::Settings::secret
};

// Close the connection without a response. `reason` is for the log.
struct CloseConnection {
  std::string_view reason;
  bool stale = false;  // the client has seen a newer state than this member
};
// Respond that the session does not exist, and close the connection. The client then opens a new session.
struct RefuseSession {};

// SessionOpen and SessionAttach are commands to propose; finish_handshake() converts their outcome.
using HandshakeStep = std::variant<CloseConnection, RefuseSession, store::SessionOpen, store::SessionAttach, Session>;
HandshakeStep begin_handshake(const ConnectRequest& request, const HandshakeState& state);

using HandshakeResult = std::variant<CloseConnection, RefuseSession, Session>;
HandshakeResult finish_handshake(const node::Outcome& outcome);

// `with_read_only`: ConnectRequest::has_read_only. With a `secret`, the session gets its secret password.
ConnectResponse connect_response(const Session& session, bool with_read_only, std::string_view secret = {});

// Computes a session's password from the id alone, with ZooKeeper's algorithm, so that sessions imported from a
// ZooKeeper cluster continue. It protects against mistakes, not against attackers.
std::array<char, kPasswordBytes> session_password(int64_t session_id);
// Returns false also if `shown` is null or has another length.
bool is_session_password(int64_t session_id, JuteText shown);
// A session that is opened while access control is on has a password that only the members can compute, so that no
// other client can take the session over. False if `secret` is empty.
bool has_secret_password(const ConnectRequest& request, std::string_view secret);

}  // namespace witan::api::zookeeper
