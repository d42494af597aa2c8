#include "client/connection/api.h"

#include <algorithm>
#include <span>
#include <type_traits>
#include <utility>
#include <variant>

#include "client/connection/denial.h"
#include "client/connection/server_version.h"
#include "client/connection/session.h"
#include "client/connection/watch_stream.h"
#include "foundation/base/planted.h"
#include "foundation/env/shared_name.h"

namespace witan::client {
namespace {

// Minimum timeout of one attempt of a repeatable request.
constexpr Duration kShortestAttempt = milliseconds(500);
// The channel pings a server that was silent for this time. Servers reject intervals below 5 s.
constexpr Duration kPingAfter = seconds(6);

// A call leaves a member that has refused so many tokens. Fewer refusals are common while an operator changes users,
// and a new connection would make the outcomes of other writes unknown.
constexpr int kRefusalsOfMember = 4;

// A member that has served a request within this time is not asked whether it has a leader, so that busy clients keep
// their connections during a short election.
constexpr Duration kTrustAfterService = seconds(1);
constexpr std::string_view kNoLeaderError = "etcdserver: no leader";

// Maximum timeout of the read for which writes wait, so that the pauses between its attempts stay short.
constexpr Duration kLongestRevisionRead = seconds(5);

// The interval at which flush() looks for open writes; about the time of one write to a fast disk.
constexpr Duration kFlushPoll = milliseconds(1);

constexpr std::string_view kKeepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";
constexpr std::string_view kRevokePath = "/etcdserverpb.Lease/LeaseRevoke";
constexpr std::string_view kTxnPath = "/etcdserverpb.KV/Txn";

// Errors whose gRPC status does not tell whether the request was executed. Texts of etcd 3.7.1
// (api/v3rpc/rpctypes/error.go); the last one is that of its Raft library.
struct KnownError {
  std::string_view text;
  Code code;
};
constexpr KnownError kKnownErrors[] = {
    {kNoLeaderError, Code::Unavailable},
    {"etcdserver: leader changed", Code::Unavailable},  // returned for reads only
    {"etcdserver: rpc not supported for learner", Code::Unavailable},
    {"etcdserver: too many requests", Code::Exhausted},
    {"etcdserver: lease already exists", Code::Exists},
    {"witan: writes are held after a restore, until its leases and sessions have ended; try again later",
     Code::Unavailable},
    {"raft proposal dropped", Code::Unavailable},
};

Code code_of(wire::GrpcStatus status) {
  using enum wire::GrpcStatus;
  switch (status) {
    case InvalidArgument:
    case Unimplemented: return Code::Invalid;
    case NotFound: return Code::NotFound;
    case AlreadyExists: return Code::Exists;
    case PermissionDenied:
    case Unauthenticated:
    case FailedPrecondition: return Code::Refused;
    case ResourceExhausted: return Code::Exhausted;
    case OutOfRange: return Code::OutOfRange;
    case DataLoss: return Code::Corrupt;
    // "request timed out", "server stopped" and errors of proxies, among others.
    case Ok:
    case Cancelled:
    case Unknown:
    case DeadlineExceeded:
    case Aborted:
    case Internal:
    case Unavailable: return Code::Unknown;
  }
  return Code::Unknown;
}

// A linearizable read that needs no right on Witan. etcd demands the right to read the key.
RangeRequest no_key() { return {.key = "witan", .range_end = "witan", .count_only = true}; }

// Whether the client sends this request for itself, and continues if etcd denies the request to an ordinary user.
bool is_optional_probe(std::string_view path, std::string_view request) {
  return path == ServerVersion::kPath || request == encode(no_key());
}

bool only_reads(const TxnRequest& request) {
  const auto reads = [](const RequestOp& op) { return std::holds_alternative<RangeRequest>(op.request); };
  return std::ranges::all_of(request.success, reads) && std::ranges::all_of(request.failure, reads);
}

}  // namespace

Error error_of(const RpcResult& result) {
  if (result.rejected) return {Code::Invalid, result.error};
  if (result.outcome == RpcOutcome::NotSent) return {Code::Unavailable, result.error};
  if (result.outcome == RpcOutcome::Lost) return {Code::Unknown, result.error};
  for (const KnownError& known : kKnownErrors) {
    if (result.error == known.text) return {known.code, result.error};
  }
  return {code_of(result.status), result.error};
}

Api::Api(env::Loop& loop, Channel& channel, std::vector<env::Address> endpoints, Rng rng)
    : loop_(loop), channel_(channel), rng_(std::move(rng)), members_(env::attempts_for(endpoints)),
      watch_stream_(std::make_unique<WatchStream>(*this)) {
  rng_.shuffle(std::span<env::Address>(endpoints));
  channel_.set_endpoints(std::move(endpoints), Channel::Choice::InTurn);
  channel_.set_keep_alive(kPingAfter);
}

Api::~Api() = default;

void Api::set_user(User user) { login_ = std::make_unique<Login>(loop_, channel_, std::move(user)); }

void Api::set_token(std::string token) {
  fixed_token_ = std::move(token);
  ++fixed_tokens_;
  channel_.set_common_headers({{"token", fixed_token_}});
}

void Api::renew_from(SecretSource source) {
  if (login_ != nullptr) return login_->renew_from(std::move(source));
  token_source_ = std::move(source);
}

void Api::renew_token(const Error& error) {
  if (!token_source_ || !Login::is_refusal(error)) return;
  Result<std::string> present = token_source_();
  if (!present || *present == fixed_token_) return;
  channel_.leave();  // so that the authorities which came with the token check the server
  set_token(*std::move(present));
}

// ---- Requests -----------------------------------------------------------------------------------

void Api::range(const RangeRequest& request, Duration timeout, Done<RangeResponse> done) {
  start("/etcdserverpb.KV/Range", request, Kind::Repeatable, timeout, std::move(done));
}
void Api::put(const PutRequest& request, Duration timeout, Done<PutResponse> done) {
  start("/etcdserverpb.KV/Put", request, Kind::Write, timeout, std::move(done));
}
void Api::delete_range(const DeleteRangeRequest& request, Duration timeout, Done<DeleteRangeResponse> done) {
  start("/etcdserverpb.KV/DeleteRange", request, Kind::Write, timeout, std::move(done));
}
void Api::txn(const TxnRequest& request, Duration timeout, Done<TxnResponse> done) {
  start(kTxnPath, request, only_reads(request) ? Kind::Repeatable : Kind::Write, timeout, std::move(done));
}
void Api::grant(const LeaseGrantRequest& request, Duration timeout, Done<LeaseGrantResponse> done) {
  start("/etcdserverpb.Lease/LeaseGrant", request, Kind::Once, timeout, std::move(done));
}
// A stream with one message on each side is a unary call.
void Api::keep_alive(const LeaseKeepAliveRequest& request, Duration timeout, Done<LeaseKeepAliveResponse> done) {
  start(kKeepAlivePath, request, Kind::Once, timeout, std::move(done));
}
void Api::revoke(const LeaseRevokeRequest& request, Duration timeout, Done<LeaseRevokeResponse> done) {
  ++revoking_;
  Done<LeaseRevokeResponse> counted = [this, release = releases_.begin(),
                                       done = std::move(done)](Result<LeaseRevokeResponse> response) mutable {
    --revoking_;
    done(std::move(response));
  };
  start(kRevokePath, request, Kind::Repeatable, timeout, std::move(counted));
}

void Api::revoke_after(const std::vector<TxnRequest>& first, LeaseId lease, Duration timeout) {
  constexpr Duration kAttempt = milliseconds(500);  // half of the time for which the exit of a process waits
  // One release spans both steps, because a wait ignores the releases that begin after it.
  const auto revoke_now = [this, lease, timeout, release = releases_.begin()] {
    revoke({.id = lease}, timeout, [release](const Result<LeaseRevokeResponse>&) {});
  };
  if (first.empty()) return revoke_now();
  ++revoking_;
  const auto left = std::make_shared<size_t>(first.size());
  for (const TxnRequest& request : first) {
    txn(request, kAttempt, [this, left, revoke_now](const Result<TxnResponse>&) {
      --*left;
      if (*left > 0) return;
      --revoking_;
      revoke_now();
    });
  }
}

void Api::call(std::string_view path, std::string request, Effect effect, Duration timeout, Done<std::string> done) {
  attempt({.path = path,
           .request = std::move(request),
           .kind = effect == Effect::Reads ? Kind::Repeatable : Kind::Write,
           .deadline = loop_.now() + timeout,
           .done = std::move(done)});
}

template <class Request, class Response>
void Api::start(std::string_view path, const Request& request, Kind kind, Duration timeout, Done<Response> done) {
  Call call{.path = path, .request = encode(request), .kind = kind, .deadline = loop_.now() + timeout};
  if constexpr (std::is_same_v<Request, RangeRequest>) call.seeks_leader = !request.serializable;
  // A session leaves its member by its own timeouts. Otherwise each election would move the idle clients.
  if constexpr (std::is_same_v<Request, LeaseKeepAliveRequest>) call.seeks_leader = false;
  const size_t counted = writes(call) ? 1 : 0;
  writing_ += counted;
  call.done = [this, counted, done = std::move(done)](Result<std::string> bytes) mutable {
    writing_ -= counted;
    has_last_call_failed_ = !bytes;
    if (!bytes) return done(std::unexpected(std::move(bytes).error()));
    Response response;
    // A valid response is never empty, because each response has a header.
    if (bytes->empty() || !decode(*bytes, response)) {
      return done(fail(Code::Unknown, "the server sent an invalid response"));
    }
    saw(response.header);
    if constexpr (std::is_same_v<Response, PutResponse>) last_put_ = response.header.revision;
    done(std::move(response));
  };
  submit(std::move(call));
}

bool Api::writes(const Call& call) { return call.kind == Kind::Write || call.path == kRevokePath; }

// The read gives earlier reads the time to start the writes that follow them. The answer to the read does not confirm
// the writes, because etcd runs the calls of a connection in any order, and cancels them when the connection closes.
void Api::flush(Duration timeout, Task done) {
  if (!channel_.connected() && revoking_ == 0) return done();
  range(no_key(), timeout, [this, deadline = loop_.now() + timeout, done = std::move(done)](const auto&) mutable {
    await_writes(deadline, std::move(done));
  });
}

void Api::await_writes(Instant deadline, Task done) {
  if (writing_ == 0 || loop_.now() >= deadline) return done();
  loop_.call_at(loop_.now() + kFlushPoll, guard_.wrap([this, deadline, done = std::move(done)]() mutable {
    await_writes(deadline, std::move(done));
  }));
}

void Api::has_compacted_changes(Revision revision, Duration timeout, Done<bool> done) {
  if (revision == last_put_) return loop_.post(guard_.wrap([done = std::move(done)]() mutable { done(true); }));
  auto on_status = [done = std::move(done)](Result<std::string> bytes) mutable {
    if (!bytes) return done(std::move(bytes).error());
    done(ServerVersion::from_status(*bytes).keeps_compacted_deletions());
  };
  attempt({.path = ServerVersion::kPath,
           .kind = Kind::Repeatable,
           .deadline = loop_.now() + timeout,
           .done = std::move(on_status)});
}

// ---- Writes after a watch "from now" ------------------------------------------------------------
// The revision in the response to a write cannot start the watch, because the response may be lost. The write does not
// wait for the watch's stream either, because the stream may be in a pause between two attempts.

Api::StartId Api::start_before_writes(Task start) {
  starts_.emplace(++last_start_, std::move(start));
  return last_start_;
}

void Api::cancel_start(StartId id) {
  if (starts_.erase(id) != 0 && starts_.empty()) release_held({});
}

void Api::submit(Call call) {
  const bool waits = !starts_.empty() && call.kind != Kind::Once && (writes(call) || !held_.empty());
  if (!waits) return attempt(std::move(call));
  const uint64_t id = ++last_held_;
  const env::TimerId timer = loop_.call_at(call.deadline, guard_.wrap([this, id] {
    held_.extract(id).mapped().call.done(fail(Code::Unavailable, "no answer in time"));
  }));
  held_.emplace(id, Held{std::move(call), timer});
  read_revision();
}

// An empty transaction needs no permission for any key.
void Api::read_revision() {
  if (held_.empty() || std::exchange(reading_revision_, true)) return;
  auto done = [this](Result<std::string> bytes) {
    reading_revision_ = false;
    if (!bytes) {
      const bool passing = bytes.error().code == Code::Unavailable || bytes.error().code == Code::Unknown;
      return passing ? read_revision() : release_held(std::move(bytes).error());
    }
    TxnResponse response;
    if (!decode(*bytes, response) || response.header.revision == 0) {
      return release_held(fail(Code::Unavailable, "the server sent an invalid response"));
    }
    saw(response.header);
    for (auto& [id, start] : std::exchange(starts_, {})) start();
    release_held({});
  };
  const Duration rest = held_.begin()->second.call.deadline - loop_.now();
  attempt({.path = kTxnPath,
           .request = encode(TxnRequest{}),
           .kind = Kind::Repeatable,
           .deadline = loop_.now() + std::clamp(rest, kShortestAttempt, kLongestRevisionRead),
           .done = std::move(done)});
}

void Api::release_held(const Result<>& result) {
  for (auto& [id, held] : std::exchange(held_, {})) {
    loop_.cancel(held.timer);
    result ? attempt(std::move(held.call)) : held.call.done(result.error());
  }
}

// ---- Attempts -----------------------------------------------------------------------------------

void Api::attempt(Call call) {
  if (login_ == nullptr || login_->ready()) return send(std::move(call));
  // The login is a part of the attempt, so that on_error() leaves a member that does not answer the login.
  call.sent = loop_.now();
  call.received_bytes = channel_.received_bytes();
  const Duration rest = call.deadline - call.sent;
  login_->wait(rest, guard_.wrap([this, call = std::move(call)](Result<> result) mutable {
    if (result) return attempt(std::move(call));
    if (result.error().code != Code::Unavailable) troubles_.on_refusal(result.error());
    on_error(std::move(call), std::move(result).error());
  }));
}

void Api::send(Call call) {
  call.token = login_ != nullptr ? login_->token() : fixed_tokens_;
  call.anonymous = login_ != nullptr && !login_->has_token();
  call.sent = loop_.now();
  call.received_bytes = channel_.received_bytes();
  const Duration rest = call.deadline - call.sent;
  const Duration span = call.kind == Kind::Repeatable ? std::min(rest, std::max(rest / 2, kShortestAttempt)) : rest;
  const bool is_trusted = served_ != Instant() && call.sent < served_ + kTrustAfterService;
  call.demanded_leader = call.seeks_leader && !is_trusted && passed_members_ + 1 < members_;
  Channel::Headers headers;
  if (call.demanded_leader) headers.emplace_back("hasleader", "true");
  std::string path(call.path);
  std::string request = call.request;  // a copy, because every kind of call is repeated after a login
  channel_.call(std::move(path), std::move(request), span,
                guard_.wrap([this, call = std::move(call)](RpcResult result) mutable {
                  on_result(std::move(call), std::move(result));
                }),
                std::move(headers));
}

void Api::on_result(Call call, RpcResult result) {
  if (result.ok()) {
    served_ = loop_.now();
    passed_members_ = 0;
    troubles_.on_served();
    return call.done(std::move(result.message));
  }
  if (call.demanded_leader && result.error == kNoLeaderError) return pass_member(std::move(call));
  Error error = error_of(result);
  if (needs_login(call, error)) return log_in_again(std::move(call), std::move(error));
  renew_token(error);
  if (token_source_ && Login::is_refusal(error) && call.token != fixed_tokens_) return attempt(std::move(call));
  const bool lacks_right =
      error.code == Code::Refused && Login::is_denial(error) && !is_optional_probe(call.path, call.request);
  if (lacks_right) {
    auto report = guard_.wrap([this, done = std::move(call.done)](Error explained) mutable {
      troubles_.on_refusal(explained);
      done(std::unexpected(std::move(explained)));
    });
    return explain_denial(channel_, {call.path, call.request, std::move(error)}, call.deadline - loop_.now(),
                          std::move(report));
  }
  if (result.rejected || Login::is_refusal(error)) troubles_.on_refusal(error);
  if (is_full_quota(error)) troubles_.on_full_quota(error);
  on_error(std::move(call), std::move(error));
}

// The other calls on the connection get their answers first, so that their outcomes do not become unknown.
void Api::pass_member(Call call) {
  if (!channel_.is_leaving()) ++passed_members_;
  channel_.leave();
  attempt(std::move(call));
}

bool Api::needs_login(const Call& call, const Error& error) const {
  if (login_ == nullptr) return false;
  if (Login::is_refusal(error)) return true;
  // After `auth enable`, a request without a token is judged by the name in the client's certificate.
  return Login::is_denial(error) && call.anonymous && call.refusals == 0;
}

void Api::log_in_again(Call call, Error error) {
  login_->on_refused(call.token);
  ++call.refusals;
  // The end of a token is no failure, so the first repetition needs no pause.
  if (call.refusals == 1) return attempt(std::move(call));
  // A new token was refused, too: the member lags, or users change quickly. Both causes pass.
  error.code = Code::Unavailable;
  troubles_.on_outage(error);
  if (call.refusals % kRefusalsOfMember == 0) change_member();
  repeat(std::move(call), std::move(error), true);
}

void Api::on_error(Call call, Error error) {
  const bool unavailable = error.code == Code::Unavailable;
  if (!unavailable && error.code != Code::Unknown) return call.done(std::unexpected(std::move(error)));
  // Reads succeed while writes are held, so they would end each series of an outage.
  error_kind(error) == ErrorKind::WritesHeld ? troubles_.on_refusal(error) : troubles_.on_outage(error);
  // The connection exists, but the member has no leader or does not answer in time. If the member has executed other
  // requests meanwhile, the connection stays, because retries of all its calls would add load to a slow member.
  // It also stays for an answer that waits behind other data, because a new connection would begin that data again.
  // Only a renewal is worth this loss: on a new connection, it precedes the data and saves its lease.
  const bool is_behind_data =
      call.path != kKeepAlivePath && !unavailable && channel_.is_receiving_since(call.received_bytes);
  if (channel_.connected() && served_ <= call.sent && !is_behind_data) change_member();
  const bool repeatable = call.kind == Kind::Repeatable ||
                          (call.kind == Kind::Write && (unavailable || planted(Bug::UnknownWriteRepeated)));
  repeat(std::move(call), std::move(error), repeatable);
}

void Api::repeat(Call call, Error error, bool repeatable) {
  // A long pause is shortened, so that a call of 5 s has an attempt after members have refused connections for 3 s.
  const Duration half_of_rest = std::max((call.deadline - loop_.now()) / 2, kShortestAttempt);
  const Instant next = loop_.now() + std::min(pause(call.backoff), half_of_rest);
  if (!repeatable || next >= call.deadline) return call.done(std::unexpected(std::move(error)));
  loop_.call_at(next, guard_.wrap([this, call = std::move(call)]() mutable { attempt(std::move(call)); }));
}

void Api::change_member() { channel_.reconnect(); }

void Api::saw(const ResponseHeader& header) {
  // Another cluster can take over the same addresses. Revisions of different clusters are not comparable.
  if (const uint64_t before = std::exchange(cluster_, header.cluster_id); before != header.cluster_id) {
    revision_ = last_put_ = 0;
    if (before != 0 && header.cluster_id != 0) ++restores_;
  }
  revision_ = std::max(revision_, header.revision);
}

void Api::check_for_restore(Duration timeout) {
  check_for_restore(revision_, no_key(), timeout, [](const Result<>&) {});
}

void Api::check_for_restore(Revision seen, const RangeRequest& read, Duration timeout, Done<void> done) {
  range(read, timeout,
        [this, seen, restores = restores_, done = std::move(done)](const Result<RangeResponse>& response) mutable {
          if (!response) return done(response.error());
          if (restores == restores_ && response->header.revision < seen) {
            ++restores_;
            revision_ = response->header.revision;
            last_put_ = 0;
          }
          done(Result<>());
        });
}

void Api::close_sessions() {
  // The listeners of a session may create and destroy other sessions.
  for (uint64_t next = 1, last = last_session_; next <= last;) {
    const auto found = sessions_.lower_bound(next);
    if (found == sessions_.end()) return;
    next = found->first + 1;
    found->second->close();
  }
}

}  // namespace witan::client
