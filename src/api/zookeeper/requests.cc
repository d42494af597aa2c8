#include "api/zookeeper/requests.h"

#include <algorithm>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "api/zookeeper/lower.h"
#include "api/zookeeper/path.h"
#include "api/zookeeper/reconfig.h"
#include "api/zookeeper/request_rules.h"
#include "core/serving/command_limits.h"
#include "core/store/path.h"
#include "foundation/base/planted.h"

namespace witan::api::zookeeper {
namespace {

WatchKinds kinds_of(WatcherType type) {
  switch (type) {
    case WatcherType::Children: return kChildWatch;
    case WatcherType::Data: return kDataWatch;
    case WatcherType::Persistent: return kPersistentWatch;
    case WatcherType::PersistentRecursive: return kRecursiveWatch;
    case WatcherType::Any: break;
  }
  return kAllWatches;
}

// The kind of watch that a read sets.
WatchKinds kind_of_read(OpCode op) {
  return op == OpCode::GetChildren || op == OpCode::GetChildren2 ? kChildWatch : kDataWatch;
}

std::string_view audit_name(OpCode op) {
  switch (op) {
    case OpCode::Delete: return "delete";
    case OpCode::SetData: return "setData";
    case OpCode::SetAcl: return "setACL";
    case OpCode::Multi: return "multi";
    case OpCode::Create:
    case OpCode::Create2:
    case OpCode::CreateContainer:
    case OpCode::CreateTtl: return "create";
    default: return "read";
  }
}

std::string paths_of(const store::ZnodeTxn& txn) {
  std::string paths;
  for (const store::ZnodeOperation& operation : txn.operations) {
    std::visit(
        [&](const auto& what) {
          if constexpr (requires { what.path; }) add_target(paths, what.path);
        },
        operation.what);
  }
  return paths;
}

// Answers checkWatches and removeWatches.
template <class Request>
ErrorCode find_watches(const Request& request, uint32_t connection, const Root& root, Watches& watches) {
  std::string scratch;
  const std::string_view path = root.to_store(request.path, scratch);
  const WatchKinds kinds = kinds_of(request.type);
  const bool found = (watches.at(connection, path) & kinds) != kNoWatch;
  if constexpr (std::is_same_v<Request, RemoveWatchesRequest>) watches.remove(connection, path, kinds);
  return found ? ErrorCode::Ok : ErrorCode::NoWatcher;
}

}  // namespace

Requests::Requests(ServerContext& context, uint32_t connection, const Session& session, Authentication& authentication,
                   ReplyStream& replies)
    : context_(context), connection_(connection), session_(session), authentication_(authentication), replies_(replies),
      budget_(context.options.socket_high), last_write_(context.root_znode.creation()),
      watchers_(context.options.access.limits), throttle_(context.loop) {}

Requests::~Requests() { context_.loop.cancel(refusal_timer_); }

bool Requests::begin(std::string_view packet) {
  if (logging_in_) return false;
  const Request request = decode_request(packet);
  if (request.verdict == Verdict::Close) {
    context_.refusals.add_request(context_.loop.now(), replies_.remote(), "a packet has no header");
    replies_.close("a packet without a header");
    return true;
  }
  RequestRules rules = rules_of(request.body);
  if (expects_denial(request.body)) rules.needs_quiet = rules.is_barrier = true;  // core C7
  if (rules.needs_quiet && !replies_.all_answered()) return false;
  if (rules.reads_many && !budget_.allows(replies_.unsent())) return false;
  report_alive();
  if (!admit(request.body)) return false;
  Slot slot{.xid = request.xid, .form = {.op = OpCode{request.type}}};
  slot.bytes = static_cast<uint32_t>(packet.size());
  slot.barrier = rules.is_barrier;
  slot.reads_many = rules.reads_many;
  slot.began = context_.loop.now();
  if (request.verdict == Verdict::Unimplemented) slot.zxid = -1;
  if (std::holds_alternative<PingRequest>(request.body)) slot.xid = kPingXid;
  const Number number = replies_.begin(std::move(slot));
  if (request.verdict == Verdict::Malformed) {
    replies_.fail(number, ErrorCode::MarshallingError);
  } else if (request.verdict == Verdict::Unimplemented) {
    replies_.fail_last(number, ErrorCode::Unimplemented);
  } else if (!rules.authenticates && !authentication_.is_sufficient()) {
    context_.log.info("closing the connection of {}: it has not authenticated", replies_.remote());
    replies_.fail_last(number, ErrorCode::SessionClosedRequireSaslAuth);
  } else if (session_.read_only && rules.needs_leader) {
    replies_.fail(number, ErrorCode::NotReadOnly);
  } else {
    run(number, request.body);
  }
  replies_.mark_stateless(number);
  return true;
}

bool Requests::expects_denial(const RequestBody& body) const {
  if (!context_.access.enabled()) return false;
  const auto lacks_right = [this]<class T>(const T& request) {
    if constexpr (is_write<T> || std::is_same_v<T, CheckRequest>) {
      std::string scratch;
      const auth::RightsPtr rights = context_.access.standing(authentication_.identities().subject()).rights;
      const auth::Verb verb = is_write<T> ? auth::Verb::Write : auth::Verb::Read;
      return !rights->allows(auth::Resource::Key, verb, context_.root.to_store(request.path, scratch));
    }
    return false;
  };
  const auto* const multi = std::get_if<MultiRequest>(&body);
  if (multi == nullptr) return std::visit(lacks_right, body);
  for (const WriteOp& op : multi->ops) {
    if (std::visit(lacks_right, op)) return true;
  }
  return false;
}

void Requests::report_alive() {
  if (session_.read_only || last_round_ == context_.liveness.round()) return;
  previous_round_ = std::exchange(last_round_, context_.liveness.round());
  context_.liveness.renew(session_.id);
}

void Requests::run(Number number, const RequestBody& body) {
  std::visit(
      [&]<class T>(const T& request) {
        if constexpr (is_write<T>) {
          write(number, request);
        } else if constexpr (is_read<T>) {
          read(number, request);
        } else if constexpr (is_one_of<T, CheckWatchesRequest, RemoveWatchesRequest>) {
          replies_.fail(number, find_watches(request, connection_, context_.root, context_.watches));
          count_watches();
        } else if constexpr (std::is_same_v<T, DeleteContainerRequest>) {
          replies_.fail(number, ErrorCode::BadArguments);
        } else if constexpr (!std::is_same_v<T, std::monostate>) {
          handle(number, request);
        }
      },
      body);
}

node::Caller Requests::caller() const {
  const auto principals = authentication_.identities().principals();
  node::Caller out{.session = session_.id,
                   .generation = session_.generation,
                   .principals = {principals.begin(), principals.end()},
                   .remote = replies_.remote()};
  if (context_.access.on_trial()) {
    out.tried = std::make_shared<const auth::TriedCaller>(authentication_.identities().tried_caller());
  }
  return out;
}

// ZooKeeper's older clients know no error for this, and requests must keep their order. So a request waits.
bool Requests::admit(const RequestBody& body) {
  if (context_.options.access.limits == nullptr) return true;
  const bool is_free = std::holds_alternative<PingRequest>(body) || std::holds_alternative<AuthRequest>(body) ||
                       std::holds_alternative<SaslRequest>(body) || std::holds_alternative<CloseSessionRequest>(body);
  if (is_free || context_.access.admit(authentication_.identities().subject())) return true;
  constexpr Duration kPause = milliseconds(10);
  throttle_.start(kPause, [this] { context_.owner.flush_later(connection_); });
  return false;
}

void Requests::audit(std::string_view operation, std::string_view target, ErrorCode error) const {
  using Outcome = AuditRecord::Outcome;
  const bool denied = error == ErrorCode::NoAuth || error == ErrorCode::AuthFailed;
  const Outcome outcome = denied ? Outcome::Denied : error == ErrorCode::Ok ? Outcome::Done : Outcome::Failed;
  context_.access.audit(
      {"zookeeper", operation, authentication_.identities().subject(), replies_.remote(), target, outcome});
}

void Requests::audit(const Slot& slot, ErrorCode error) const {
  if (context_.access.records()) audit(audit_name(slot.form.op), slot.path, error);
}

// Fails a multi or multiRead that does not fit into one command, and then returns false.
bool Requests::admit_parts(Number number, size_t parts) {
  if (parts + authentication_.identities().principals().size() <= kMaxCommandElements) return true;
  replies_.fail(number, ErrorCode::BadArguments);
  return false;
}

// ---- writes -------------------------------------------------------------------------------------

// An operation that cannot succeed is not appended to the log. Its error is sent in order.
template <class Request>
void Requests::write(Number number, const Request& request) {
  Lowering lowering(context_.root, authentication_.identities());  // owns the data that the operation refers to
  const store::ZnodeOperation operation = lowering.lower(request);
  if (const auto* refused = std::get_if<store::RefuseZnode>(&operation.what)) {
    return replies_.fail(number, error_of(refused->reason));
  }
  store::ZnodeTxn txn;
  txn.operations.push_back(operation);
  propose(number, txn);
}

void Requests::handle(Number number, const MultiRequest& request) {
  if (!admit_parts(number, request.ops.size())) return;
  std::vector<OpCode>& parts = replies_.waiting(number)->form.parts;
  for (const WriteOp& op : request.ops) parts.push_back(result_op(op));
  if (parts.empty()) return replies_.reply_stateless(number, encode_body(MultiReply{}));
  Lowering lowering(context_.root, authentication_.identities());
  propose(number, lowering.lower(request));
}

void Requests::propose(Number number, const store::ZnodeTxn& txn) {
  if (context_.access.records()) replies_.waiting(number)->path = paths_of(txn);
  node::Caller writer = caller();
  writer.requester = source_.requester();
  writer.expects_denial = replies_.waiting(number)->barrier;
  last_write_ = context_.client.propose_as(
      writer, txn, callback([this, number](const node::Outcome& outcome) { on_written(number, outcome); }));
}

void Requests::on_written(Number number, const node::Outcome& outcome) {
  const Slot* slot = replies_.waiting(number);
  if (slot == nullptr) return;
  const auto* done = std::get_if<node::Done>(&outcome);
  audit(*slot, done == nullptr ? ErrorCode::ConnectionLoss : error_of(done->reply.failure.reason));
  if (done == nullptr) return replies_.cut(number);
  // If the session has ended or moved, its client must not get a reply on this connection.
  const ErrorCode error = error_of(done->reply.failure.reason);
  if (error == ErrorCode::SessionExpired || error == ErrorCode::SessionMoved) return replies_.cut(number);
  replies_.reply(number, encode_write_result(replies_.header_of(*slot), slot->form, done->reply, context_.root));
}

// ---- reads --------------------------------------------------------------------------------------

template <class Request>
void Requests::read(Number number, const Request& request) {
  if constexpr (std::is_same_v<Request, ExistsRequest>) {
    if (request.path.find('\0') != std::string_view::npos) return replies_.fail(number, ErrorCode::BadArguments);
  }
  Lowering lowering(context_.root, authentication_.identities());
  store::ZnodeReads reads;
  reads.reads.push_back(lowering.lower(request));
  Slot* slot = replies_.waiting(number);
  if constexpr (is_one_of<Request, ExistsRequest, GetDataRequest, GetChildrenRequest>) {
    // A watch on the empty path never fires, because no znode has this name.
    slot->watch = request.watch && !request.path.empty();
    if (slot->watch) slot->path = reads.reads[0].path;
  }
  if constexpr (std::is_same_v<Request, GetAllChildrenNumberRequest>) slot->form.counts_root = request.path.empty();
  read_all(number, reads);
}

void Requests::handle(Number number, const MultiReadRequest& request) {
  if (!admit_parts(number, request.ops.size())) return;
  std::vector<OpCode>& parts = replies_.waiting(number)->form.parts;
  for (const ReadOp& op : request.ops) {
    parts.push_back(std::holds_alternative<GetDataRequest>(op) ? OpCode::GetData : OpCode::GetChildren);
  }
  if (parts.empty()) return replies_.reply_stateless(number, encode_body(MultiReply{}));
  Lowering lowering(context_.root, authentication_.identities());
  read_all(number, lowering.lower(request));
}

void Requests::read_all(Number number, const store::ZnodeReads& reads) {
  Slot* slot = replies_.waiting(number);
  for (size_t i = 0; i < reads.reads.size(); ++i) {
    if (reads.reads[i].path == store::kConfigZnode) slot->configs.push_back(i);
  }
  if (context_.access.records() && !slot->watch) {
    for (const store::ZnodeRead& read : reads.reads) add_target(slot->path, read.path);
  }
  node::LongRead how;
  if (slot->reads_many) {
    budget_.asked();
    how.wanted = guard_.watch();
    how.placed = callback([this, number] { on_placed(number); });
  }
  const node::ProposalTicket behind = planted(Bug::ReadOvertakesOwnWrite) ? node::ProposalTicket(0) : last_write_;
  context_.client.read_as(
      caller(), reads, behind, std::move(how),
      callback([this, number](node::Answer<node::Done> answer) { on_read(number, std::move(answer)); }));
}

// The reply comes later, but shows the present children. The watch is set now, because later events follow (core F1).
void Requests::on_placed(Number number) {
  Slot* slot = replies_.waiting(number);
  if (slot == nullptr) return;
  if (std::exchange(slot->watch, false) && !watch(slot->path, kChildWatch)) return;
  replies_.place(number);
}

// The watch is set now and not when the reply is sent, because the events after the read arrive from this turn on (core
// F1).
void Requests::on_read(Number number, node::Answer<node::Done> answer) {
  const Slot* slot = replies_.waiting(number);
  if (slot == nullptr) return;
  auto* result = answer ? std::get_if<store::ZnodeReadsResult>(&answer->reply.result) : nullptr;
  const bool is_long = result != nullptr && LongResult::is_long(*result);
  if (slot->reads_many && !is_long) budget_.answered(result == nullptr ? 0 : result->bytes);
  if (result == nullptr || answer->reply.failure) return replies_.cut(number);
  if (result->items.size() < slot->form.parts.size()) {
    context_.log.warn("closing the connection of {}: the reply to a multiRead would be too large", replies_.remote());
    return replies_.cut(number);
  }
  const auto is_denied = [](const auto& item) { return item.reason == store::Reason::PermissionDenied; };
  if (context_.access.records() && std::ranges::any_of(result->items, is_denied)) audit(*slot, ErrorCode::NoAuth);
  std::unique_ptr<env::MemoryShare> share;
  if (const size_t memory = memory_of_reply(*result); is_long || memory > env::MemoryBudget::kSmall) {
    share = std::make_unique<env::MemoryShare>(context_.options.memory, env::MemoryUse::Answers);
    if (answer->memory != nullptr) share->take(*answer->memory);
    if (!share->grow_to(memory)) {
      context_.log.warn("closing the connection of {}: a reply of {} bytes does not fit into the memory for answers",
                        replies_.remote(), memory);
      return replies_.cut(number);
    }
  }
  for (const size_t config : slot->configs) context_.config.znode().show(result->items.at(config));
  if (is_long) return answer_in_slices(number, std::move(*result), std::move(share));
  if (share) replies_.account().hold(*share);
  const OpCode op = slot->form.op;
  if (slot->watch && sets_watch(op, result->items.at(0).reason) && !watch(slot->path, kind_of_read(op))) return;
  replies_.reply(number, encode_read_result(replies_.header_of(*slot), slot->form, *result, context_.root));
}

void Requests::answer_in_slices(Number number, store::ZnodeReadsResult result,
                                std::unique_ptr<env::MemoryShare> share) {
  if (!replies_.waiting(number)->placed) on_placed(number);
  auto answer = std::make_unique<LongResult>(replies_.waiting(number)->form, std::move(result), context_.root);
  context_.turns.add([this, alive = guard_.watch(), number, answer = std::move(answer), share = std::move(share)] {
    return alive.expired() || answer_slice(number, *answer, *share);
  });
}

// Returns true when the request is answered.
bool Requests::answer_slice(Number number, LongResult& result, env::MemoryShare& share) {
  const Slot* slot = replies_.waiting(number);
  if (slot == nullptr) return true;
  if (!result.encode_slice()) return false;
  budget_.answered(result.result_bytes());
  replies_.account().hold(share);
  const ReplyHeader header = replies_.header_of(*slot);
  EncodedReply encoded{.zxid = header.zxid};
  encode_reply(encoded.packet, header, result.take_body());
  replies_.reply(number, std::move(encoded));
  return true;
}

void Requests::handle(Number number, const SyncRequest& request) {
  std::optional<std::string> path;
  if (request.path) path = jute_text(java_text(*request.path));
  context_.client.sync(callback([this, number, path = std::move(path)](const node::Answer<store::Revision>& answer) {
    if (!answer) return replies_.cut(number);
    replies_.reply_stateless(number, encode_body(PathReply{.path = path}));
  }));
}

// ---- the session --------------------------------------------------------------------------------

void Requests::handle(Number number, const PingRequest& /*request*/) {
  const RequestKey ping{.connection = connection_, .request = number};
  if (session_.read_only || context_.liveness.ping(ping, previous_round_)) replies_.reply_stateless(number, {});
}

// The reply to an auth packet has the zxid 0. The requests behind the packet already use the new identity.
void Requests::handle(Number number, const AuthRequest& request) {
  replies_.waiting(number)->zxid = 0;
  const ErrorCode error = authentication_.authenticate(request);
  if (error != ErrorCode::Ok) return refuse_login(number, "");
  request.scheme == "digest" ? log_in(number, request.auth.value_or("")) : replies_.fail(number, error);
}

// The digest of a name that is no user stays an identity for ACLs, and the connection keeps its rights.
void Requests::log_in(Number number, std::string_view proof) {
  const std::string user(proof.substr(0, proof.find(':')));
  if (!proof.contains(':') || authentication_.identities().subject() == store::kSuperPrincipal) {
    return replies_.fail(number, ErrorCode::Ok);
  }
  AccessControl::Login login{replies_.remote(), user, std::string(proof.substr(user.size() + 1)), true};
  if (!context_.access.enabled()) {
    authentication_.identities().keep_login(login);
    return replies_.fail(number, ErrorCode::Ok);
  }
  logging_in_ = true;
  login.hides_users = false;
  context_.access.log_in(std::move(login), callback([this, number, user](Result<std::string> subject) {
                           logging_in_ = false;
                           if (!subject && subject.error().code != Code::Refused) return replies_.cut(number);
                           if (!subject && context_.access.judge().tables().user(user) != nullptr)
                             return refuse_login(number, user);
                           if (subject) authentication_.identities().set_subject(std::move(*subject));
                           audit("auth", user, subject ? ErrorCode::Ok : ErrorCode::AuthFailed);
                           replies_.fail(number, ErrorCode::Ok);
                           context_.owner.flush_later(connection_);
                         }));
}

void Requests::refuse_login(Number number, std::string_view user) {
  audit("auth", user, ErrorCode::AuthFailed);
  ++context_.counters.authentications_failed;
  replies_.fail_last(number, ErrorCode::AuthFailed);
}

// Answered like an auth packet, but a rejection is delayed (Options::sasl_refused_after).
void Requests::handle(Number number, const SaslRequest& request) {
  replies_.waiting(number)->zxid = 0;
  const size_t before = authentication_.identities().principals().size();
  // The tables are at least as new as the connection, because its session was logged and applied (core L5a).
  const auth::Tables& tables = context_.access.judge().tables();
  if (!authentication_.is_ticket(request.token, tables)) {
    auto answer = authentication_.answer_token(request.token, context_.loop.wall(), tables);
    return answer_sasl(number, before,
                       answer ? Result<Chain>(std::move(*answer)) : fail(Code::Refused, "wrong user or password"));
  }
  logging_in_ = true;
  auto done = [this, number, before](Result<Chain> answer) {
    logging_in_ = false;
    if (replies_.waiting(number) == nullptr) return;
    answer_sasl(number, before, std::move(answer));
    context_.owner.flush_later(connection_);
  };
  authentication_.answer_ticket(context_.loop, request.token, callback(std::move(done)));
}

void Requests::answer_sasl(Number number, size_t before, Result<Chain> answer) {
  // Only the last step of the exchange adds an identity.
  if (!answer || authentication_.identities().principals().size() > before) {
    audit("sasl", authentication_.sasl_user(), answer ? ErrorCode::Ok : ErrorCode::AuthFailed);
  }
  if (answer) return replies_.reply_stateless(number, std::move(*answer));
  ++context_.counters.authentications_failed;
  context_.log.info("the SASL authentication of {} failed: {}", replies_.remote(), answer.error().message);
  const bool is_required = std::ranges::count(context_.options.required_schemes, "sasl") > 0;
  const ErrorCode error = is_required ? ErrorCode::SessionClosedRequireSaslAuth : ErrorCode::AuthFailed;
  replies_.end();
  const Instant when = context_.loop.now() + context_.options.sasl_refused_after;
  refusal_timer_ = context_.loop.call_at(when, [this, number, error] {
    refusal_timer_ = 0;
    replies_.waiting(number)->last = true;
    replies_.reply_stateless(number, encode_body(SaslReply{}), error);
  });
}

void Requests::handle(Number number, const WhoAmIRequest& /*request*/) {
  const std::vector<ClientInfo> clients = authentication_.identities().list();
  const ReplyHeader header = replies_.header_of(*replies_.waiting(number));
  replies_.reply(number, encode_result(header, WhoAmIReply{.clients = clients}));
}

void Requests::handle(Number number, const CloseSessionRequest& /*request*/) {
  replies_.end();
  if (session_.read_only) return replies_.fail_last(number, ErrorCode::Ok);
  closes_session_ = true;
  // Clients close the socket without waiting for this reply. A dropped write would make the member refuse the close.
  source_.detach();
  const store::LeaseRevoke revoke{
      .id = session_.id, .kind = store::LeaseKind::ZooKeeper, .generation = session_.generation};
  context_.client.propose_as(
      caller(), revoke, callback([this, number](const node::Outcome& outcome) {
        const auto* done = std::get_if<node::Done>(&outcome);
        const bool moved = done != nullptr && error_of(done->reply.failure.reason) == ErrorCode::SessionMoved;
        audit("closeSession", fmt::format("{:#x}", static_cast<uint64_t>(session_.id.value)),
              done == nullptr || moved ? ErrorCode::ConnectionLoss : ErrorCode::Ok);
        if (done == nullptr || moved) return replies_.cut(number);
        replies_.fail_last(number, ErrorCode::Ok);  // the session has ended, by this request or before
      }));
}

// The reply contains the new members. Later reads on this loop must show them, too, although this member may apply the
// change later; therefore they are stored here.
void Requests::handle(Number number, const ReconfigRequest& request) {
  if (!context_.options.reconfig) return replies_.fail(number, ErrorCode::ReconfigDisabled);
  ReconfigCaller who{.remote = replies_.remote(),
                     .session = session_.id,
                     .generation = session_.generation,
                     .last_write = last_write_,
                     .identities = authentication_.identities(),
                     .connection = guard_.watch(),
                     .requester = source_.requester()};
  std::string servers;
  for (const JuteText& list : {request.joining_servers, request.leaving_servers, request.new_members}) {
    add_target(servers, list.value_or(""));
  }
  if (context_.access.on_trial()) {
    const auth::TriedCaller tried = authentication_.identities().tried_caller();
    if (!context_.access.standing_if_enabled(tried.subject)
             .rights->allows(auth::Resource::Operator, auth::Verb::Write)) {
      context_.access.note_missing(tried, {auth::kMissingRoot, "reconfig"});
    }
  }
  reconfigure(context_.client, context_.log, std::move(who), request,
              callback([this, number, servers](ReconfigResult result) {
                audit("reconfig", servers, result ? ErrorCode::Ok : result.error().value_or(ErrorCode::ConnectionLoss));
                if (!result) return result.error() ? replies_.fail(number, *result.error()) : replies_.cut(number);
                node::View view = context_.client.view();
                view.members_version = result->members.version;
                view.members_changed = result->members.changed;
                view.members_since = context_.client.revision();
                context_.config.store_members(result->members.members, view, result->config.acl);
                context_.config.znode().show(result->config);
                const ReplyHeader header = replies_.header_of(*replies_.waiting(number));
                const DataReply body{.data = result->config.value, .stat = stat_of(result->config.stat)};
                replies_.reply(number, encode_result(header, body));
              }));
}

// ---- watches ------------------------------------------------------------------------------------

// Accepts any path, as ZooKeeper does.
bool Requests::watch(std::string_view path, WatchKinds kinds) {
  if (replies_.closed()) return false;
  if (path.size() > store::kMaxPathBytes) return true;  // no znode can have this path
  context_.watches.add(connection_, path, kinds);
  if (context_.watches.paths_of(connection_) <= context_.options.max_watched_paths && count_watches()) return true;
  context_.log.info("closing the connection of {}: it watches too many paths (see --client-memory and --user-watchers)",
                    replies_.remote());
  replies_.close("the client watches too many paths");
  return false;
}

bool Requests::count_watches() {
  const size_t paths = context_.watches.paths_of(connection_);
  const MemoryAccount::WatchMemory memory{.own = paths * Watches::kBytesOfWatcher,
                                          .shared = context_.watches.memory_of(connection_),
                                          .subject = authentication_.identities().subject()};
  const bool has_grown = memory.own + memory.shared > replies_.account().watch_bytes();
  if (memory.shared > env::MemoryBudget::kSmall && has_grown && context_.access.enabled()) {
    // A client may set a few watches before its login (core C7).
    const auth::RightsPtr rights = context_.access.standing(memory.subject).rights;
    if (!rights->allows_some(auth::Resource::Key, auth::Verb::Read, {})) return false;
  }
  const bool fits = replies_.account().resize_watches(memory);
  if (!fits) return false;
  return !watchers_.counts() || watchers_.resize(context_.access.standing(memory.subject), paths);
}

void Requests::handle(Number number, const AddWatchRequest& request) {
  std::string scratch;
  const WatchKinds kinds = request.mode == AddWatchMode::Persistent ? kPersistentWatch : kRecursiveWatch;
  if (!watch(context_.root.to_store(request.path, scratch), kinds)) return;
  replies_.reply(number, encode_result(replies_.header_of(*replies_.waiting(number)), AddWatchReply{}));
}

void Requests::handle(Number number, const SetWatchesRequest& request) {
  restore_ = std::make_unique<WatchRestore>(request, context_.root, authentication_.identities());
  restore_number_ = number;
  apply_restored(restore_->begin(context_.client.revision()));
}

void Requests::apply_restored(const WatchRestore::Output& restored) {
  for (const WatchRestore::Event& event : restored.events) {
    Chain packet;
    encode_event(packet, event.zxid, {.type = event.type, .path = event.path});
    replies_.send_event(std::move(packet), event.zxid);
  }
  for (const WatchRestore::Watch& one : restored.watches) {
    if (!watch(one.path, one.kinds)) return;
  }
  continue_restore();
}

void Requests::continue_restore() {
  if (replies_.closed()) return;
  if (restore_->needs_history()) {
    restore_paused_ = replies_.unsent() >= context_.options.socket_high;
    if (restore_paused_) return;
    // WatchRestore judges each event.
    return context_.client.history(node::Caller::member(), restore_->history_request(),
                                   callback([this](const node::Answer<node::History>& answer) {
                                     answer ? apply_restored(restore_->on_history(*answer))
                                            : replies_.cut(restore_number_);
                                   }));
  }
  const store::ZnodeReads reads = restore_->next_reads();
  if (reads.reads.empty()) {
    restore_.reset();
    return replies_.fail(restore_number_, ErrorCode::Ok);
  }
  context_.client.read_as(caller(), reads, last_write_, callback([this](const node::Answer<node::Done>& answer) {
                            const auto* result =
                                answer ? std::get_if<store::ZnodeReadsResult>(&answer->reply.result) : nullptr;
                            result == nullptr ? replies_.cut(restore_number_)
                                              : apply_restored(restore_->on_znodes(*result, context_.config.znode()));
                          }));
}

void Requests::resume() {
  if (std::exchange(restore_paused_, false)) continue_restore();
}

}  // namespace witan::api::zookeeper
