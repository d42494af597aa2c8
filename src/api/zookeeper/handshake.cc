#include "api/zookeeper/handshake.h"

#include <algorithm>
#include <string>

#include "core/auth/signing.h"

namespace witan::api::zookeeper {
namespace {

// The part of a session id that depends on the cluster. A new cluster at the address of an old one therefore does not
// reuse the old cluster's session ids.
uint32_t salt_of(uint64_t cluster) {
  return static_cast<uint32_t>((cluster ^ (cluster >> 24) ^ (cluster >> 48)) & 0xff'ffff);
}

// The id of a local session. The id begins with 255, which is no member's number, so that it differs from every session
// id in the log.
int64_t local_session_id(uint32_t member, uint64_t count) {
  return static_cast<int64_t>(uint64_t{0xff} << 56 | uint64_t{member} << 48 | (count & 0xffff'ffff'ffff));
}

// Whether the session has certainly ended. Only then may the client be told to open a new session.
bool has_ended(store::Reason reason) {
  return reason == store::Reason::SessionExpired || reason == store::Reason::LeaseNotFound;
}

std::array<char, kPasswordBytes> secret_password(int64_t session_id, std::string_view secret) {
  std::array<char, kPasswordBytes> out{};
  auth::keyed_digest(secret, "session " + std::to_string(session_id)).copy(out.data(), out.size());
  return out;
}

}  // namespace

bool has_secret_password(const ConnectRequest& request, std::string_view secret) {
  if (secret.empty() || request.session_id == 0 || !request.password) return false;
  const std::array<char, kPasswordBytes> right = secret_password(request.session_id, secret);
  return auth::same_secret({right.data(), right.size()}, *request.password);
}

HandshakeStep begin_handshake(const ConnectRequest& request, const HandshakeState& state) {
  if (state.read_only && !request.read_only) {
    return CloseConnection{.reason = "the member is read-only and the client does not accept that"};
  }
  // Single system image: a client that has seen a newer state must connect to a member that has this state.
  if (request.last_zxid_seen > state.zxid) {
    return CloseConnection{.reason = "the client has seen a newer state than this member", .stale = true};
  }
  const int64_t timeout_ms = std::clamp<int64_t>(request.timeout_ms, state.shortest_timeout, state.longest_timeout);
  // The password is checked before the attach, because the attach closes the session's other connection.
  const bool proven = has_secret_password(request, state.secret);
  if (request.session_id != 0 && !proven && !is_session_password(request.session_id, request.password))
    return RefuseSession{};
  if (state.read_only) {
    // A client that already has a session keeps its id, so that its watches and reads continue until there is a leader.
    const int64_t id =
        request.session_id != 0 ? request.session_id : local_session_id(state.member, state.local_sessions + 1);
    return Session{.id = store::LeaseId(id), .generation = 0, .timeout_ms = timeout_ms, .read_only = true};
  }
  if (state.member == 0) return CloseConnection{.reason = "this member does not know its number yet"};
  if (request.session_id != 0) {
    return store::SessionAttach{.id = store::LeaseId(request.session_id), .ttl_ms = timeout_ms, .proven = proven};
  }
  return store::SessionOpen{.member_number = state.member, .salt = salt_of(state.cluster), .ttl_ms = timeout_ms};
}

HandshakeResult finish_handshake(const node::Outcome& outcome) {
  const auto* done = std::get_if<node::Done>(&outcome);
  if (done == nullptr) {
    return CloseConnection{.reason = "the session could not be opened: no leader, or the outcome is unknown"};
  }
  const store::Reason reason = done->reply.failure.reason;
  if (has_ended(reason)) return RefuseSession{};
  const auto* granted = std::get_if<store::LeaseGrantResult>(&done->reply.result);
  if (reason != store::Reason::None || granted == nullptr) {
    return CloseConnection{.reason = "the session could not be opened"};
  }
  return Session{.id = granted->id, .generation = granted->generation, .timeout_ms = granted->ttl_ms};
}

ConnectResponse connect_response(const Session& session, bool with_read_only, std::string_view secret) {
  ConnectResponse response{
      .timeout_ms = static_cast<int32_t>(session.timeout_ms),
      .session_id = session.id.value,
      .password = secret.empty() ? session_password(session.id.value) : secret_password(session.id.value, secret)};
  if (with_read_only) response.read_only = session.read_only;
  return response;
}

// The algorithm of java.util.Random, as specified in its documentation: x = 0x5deece66d * x + 11 modulo 2^48. Each
// number is the upper 32 bits of x. nextBytes() writes the least significant byte first.
std::array<char, kPasswordBytes> session_password(int64_t session_id) {
  constexpr uint64_t kSecret = 0xb3415c00;
  constexpr uint64_t kMultiplier = 0x5deece66d;
  constexpr uint64_t kMask = (uint64_t{1} << 48) - 1;
  uint64_t x = ((static_cast<uint64_t>(session_id) ^ kSecret) ^ kMultiplier) & kMask;
  std::array<char, kPasswordBytes> out{};
  for (size_t i = 0; i < out.size(); i += 4) {
    x = (x * kMultiplier + 11) & kMask;
    const uint64_t number = x >> 16;
    for (size_t j = 0; j < 4; ++j) out[i + j] = static_cast<char>(number >> (8 * j));
  }
  return out;
}

bool is_session_password(int64_t session_id, JuteText shown) {
  const std::array<char, kPasswordBytes> right = session_password(session_id);
  return shown.has_value() && std::equal(right.begin(), right.end(), shown->begin(), shown->end());
}

}  // namespace witan::api::zookeeper
