#include "api/zookeeper/connection.h"

#include <optional>
#include <utility>
#include <variant>

#include "core/serving/access/trial_rounds.h"
#include "core/store/feature_level.h"
#include "foundation/base/planted.h"

namespace witan::api::zookeeper {
namespace {

// Time in which a client must read the remaining output of a closed connection.
constexpr Duration kCloseWithin = seconds(10);

HandshakeState handshake_state(const ServerContext& context) {
  return {.zxid = context.zxid(),
          .member = context.client.view().number,
          .cluster = context.client.cluster_id(),
          .read_only = context.read_only,
          .local_sessions = context.local_sessions,
          .shortest_timeout = context.options.shortest_session() / milliseconds(1),
          .longest_timeout = context.options.longest_session() / milliseconds(1),
          .secret = context.access.judge().tables().settings.secret};
}

}  // namespace

Connection::Connection(ServerContext& context, uint32_t id, std::unique_ptr<env::Connection> socket)
    : context_(context), id_(id), socket_(std::move(socket)), framer_(context.options.max_packet),
      authentication_(socket_->peer().remote, context.options, context.nonces),
      replies_(context, id, *socket_, statistics_, account_) {
  statistics_.established = context_.loop.wall();
  authentication_.identities().use_access(context.access, socket_->peer(), context.options.x509_super);
}

Connection::~Connection() {
  context_.loop.cancel(timer_);
  context_.watches.remove_all(id_);
}

void Connection::start() {
  arm_timer(context_.loop.now() + context_.options.session_within);
  socket_->start(*this);
}

// ---- bytes --------------------------------------------------------------------------------------

void Connection::on_bytes(std::string_view bytes) {
  if (gone_ || stage_ == Stage::Closing || stage_ == Stage::Word) return;
  context_.counters.bytes_received += bytes.size();
  account_.on_received(bytes.size());
  framer_.feed(bytes);
  while (stage_ != Stage::Word && !replies_.closed()) {
    std::string_view packet;
    const wire::ZookeeperInput input = framer_.next(packet);
    if (input == wire::ZookeeperInput::More) break;
    switch (input) {
      case wire::ZookeeperInput::Packet: on_packet(packet); break;
      case wire::ZookeeperInput::Word: on_word(packet); break;
      default: refuse_packet("a packet has an invalid length"); break;
    }
  }
  flush();
}

// Answers the received requests, then closes the connection, because some clients shut down their sending side after
// the last request. Watches are removed, because a client that has died looks the same.
bool Connection::on_input_ended() {
  if (stage_ == Stage::Fresh) return false;
  if (gone_ || stage_ == Stage::Closing) return true;
  input_ended_ = true;
  if (requests_ != nullptr) requests_->on_input_ended();
  arm_timer(context_.loop.now() + kCloseWithin);
  flush();
  return true;
}

bool Connection::is_idle() const {
  return stage_ != Stage::Opening && stage_ != Stage::Word && replies_.outstanding() == 0 && waiting_.empty();
}

void Connection::flush() {
  if (gone_) return;
  replies_.send_ready();
  // A started request may be answered at once, which makes room for the next one.
  for (size_t before = waiting_.size() + 1; !waiting_.empty() && waiting_.size() < before;) {
    before = waiting_.size();
    begin_waiting();
  }
  if (requests_ != nullptr) requests_->resume();
  announce_login();
  if (input_ended_ && is_idle()) close("the client has closed its side");
  if (replies_.closed()) close(replies_.close_reason());
  Chain out = replies_.take_output();
  account_.on_written(out.size());
  if (!out.empty()) socket_->write(std::move(out));
  reserve_packet();
  account_.update();
  if (stage_ != Stage::Closing) return update_reading();
  if (!std::exchange(flushed_, true)) socket_->close_after_flush();
}

void Connection::update_reading() {
  const bool is_full = stage_ == Stage::Open && !replies_.ended() && !may_begin();
  const bool pause = stage_ == Stage::Opening || !waiting_.empty() || is_full || packet_memory_.is_waiting();
  if (pause && stage_ == Stage::Open && !is_renewal_due_) renew_while_paused();
  if (pause == paused_) return;
  paused_ = pause;
  socket_->pause_reading(pause);
}

void Connection::renew_while_paused() {
  is_renewal_due_ = true;
  renewal_.start(milliseconds(session_.timeout_ms) / 3, [this] {
    is_renewal_due_ = false;
    const bool waits_for_member = !replies_.all_answered() || packet_memory_.is_waiting();
    if (!paused_ || requests_ == nullptr || !waits_for_member) return;
    requests_->report_alive();
    renew_while_paused();
  });
}

void Connection::reserve_packet() {
  if (stage_ == Stage::Closing) return packet_memory_.release();
  if (framer_.expected() <= env::MemoryBudget::kSmall || !packet_memory_.is_idle()) return;
  const std::string_view sender = sender_of(authentication_.identities().subject(), socket_->peer());
  packet_memory_.request(context_.accounts.requests(), sender, framer_.expected(), [this](bool granted) {
    granted ? context_.owner.flush_later(id_) : refuse_packet("no memory for a large request became free in time");
  });
}

MemoryHolder::Buffers Connection::buffers() const {
  const size_t reserved = packet_memory_.size();
  return {.input = waiting_bytes_ + (reserved > 0 ? 0 : framer_.memory()),
          .output = replies_.unsent() + replies_.held_events(),
          .awaited = paused_ && !replies_.all_answered() ? 0 : reserved};
}

void Connection::refuse_packet(std::string_view reason) {
  context_.refusals.add_request(context_.loop.now(), socket_->peer().remote, reason);
  close(reason);
}

void Connection::close(std::string_view reason) {
  if (gone_ || stage_ == Stage::Closing) return;
  context_.log.debug("closing the connection of {}: {}", socket_->peer().remote, reason);
  stage_ = Stage::Closing;
  waiting_.clear();
  waiting_bytes_ = 0;
  requests_.reset();
  context_.watches.remove_all(id_);
  arm_timer(context_.loop.now() + kCloseWithin);
  replies_.close(reason);
}

void Connection::on_closed(std::string_view reason) {
  if (gone_) return;
  gone_ = true;
  requests_.reset();
  context_.log.debug("connection of {}: {}", socket_->peer().remote, reason);
  context_.watches.remove_all(id_);
  context_.owner.closed(id_);
}

void Connection::arm_timer(Instant when) {
  context_.loop.cancel(timer_);
  timer_ = context_.loop.call_at(when, [this] { on_timer(); });
}

void Connection::on_timer() {
  timer_ = 0;
  if (stage_ == Stage::Closing) return on_closed("the client did not read the remaining output in time");
  if (input_ended_) return close("the client has closed its side, and its requests were not answered in time");
  ++context_.counters.sessionless_closed;
  close("the client did not open a session in time");
}

// ---- the handshake ------------------------------------------------------------------------------

void Connection::on_word(std::string_view word) {
  ++statistics_.received;
  ++context_.counters.received;
  if (context_.words == nullptr) return close("four-letter words are disabled");
  stage_ = Stage::Word;
  context_.words->answer(word, guard_.wrap([this](const std::optional<std::string>& text) {
    if (stage_ != Stage::Word) return;
    if (text) replies_.send_text(*text);
    close("the four-letter word was answered");
  }));
}

void Connection::on_connect(std::string_view packet) {
  const std::optional<ConnectRequest> request = decode_connect(packet);
  if (!request) return refuse_packet("the connect request is malformed");
  with_read_only_ = request->has_read_only;
  const HandshakeState state = handshake_state(context_);
  is_new_session_ = request->session_id == 0;
  has_secret_password_ = has_secret_password(*request, state.secret);
  const HandshakeStep step = begin_handshake(*request, state);
  if (const auto* closed = std::get_if<CloseConnection>(&step)) {
    if (closed->stale) ++context_.counters.stale_closed;
    return close(closed->reason);
  }
  if (std::holds_alternative<RefuseSession>(step)) {
    context_.log.info("{} sent a wrong password for session {:#x}", socket_->peer().remote,
                      static_cast<uint64_t>(request->session_id));
    return refuse_session();
  }
  saw_lost_state_ = !is_new_session_ && !planted(Bug::SessionOutlivesRestore) &&
                    context_.client.view().skipped.contains(store::Revision(request->last_zxid_seen));
  if (const auto* local = std::get_if<Session>(&step)) {
    // An answer would raise the client's zxid, and so hide the restore from the next member.
    if (saw_lost_state_) return refuse_session();
    ++context_.local_sessions;
    return open(*local);
  }
  if (context_.client.progress().is_behind()) return close("this member makes no progress");
  stage_ = Stage::Opening;
  const auto* attach = std::get_if<store::SessionAttach>(&step);
  const store::Body body = attach != nullptr ? store::Body(*attach) : store::Body(std::get<store::SessionOpen>(step));
  context_.client.propose({.remote = socket_->peer().remote}, body,
                          guard_.wrap([this](const node::Outcome& outcome) { on_session_outcome(outcome); }));
}

void Connection::on_session_outcome(const node::Outcome& outcome) {
  if (gone_ || stage_ != Stage::Opening) return;
  const HandshakeResult result = finish_handshake(outcome);
  if (const auto* closed = std::get_if<CloseConnection>(&result)) return close(closed->reason);
  const auto* session = std::get_if<Session>(&result);
  if (session == nullptr) return refuse_session();
  if (saw_lost_state_) return expire(*session);
  // The loop has the tables of the moment at which the session was opened (core F1).
  if (is_new_session_) has_secret_password_ = context_.access.enabled();
  open(*session);
  context_.owner.session_opened(id_, session->id);
}

// The attach has proved that the session belongs to this client. The answer waits for the end of the session, so that
// no ephemeral znode is in the way of the client's next session (core L4e).
void Connection::expire(const Session& session) {
  context_.log.info("ending session {:#x} of {}, because a restore has taken back a state that the client saw",
                    static_cast<uint64_t>(session.id.value), socket_->peer().remote);
  const store::LeaseRevoke revoke{.id = session.id, .kind = store::LeaseKind::ZooKeeper};
  // After a failure the session expires by its timeout.
  context_.client.propose(node::Caller::member(), revoke, guard_.wrap([this](const node::Outcome& /*outcome*/) {
    if (!gone_) refuse_session();
  }));
}

void Connection::open(const Session& session) {
  context_.loop.cancel(std::exchange(timer_, 0));
  stage_ = Stage::Open;
  session_ = session;
  requests_ = std::make_unique<Requests>(context_, id_, session, authentication_, replies_);
  const std::string_view secret = context_.access.judge().tables().settings.secret;
  replies_.send_connect_response(connect_response(session, with_read_only_, has_secret_password_ ? secret : ""));
}

void Connection::refuse_session() {
  replies_.send_connect_response(session_refused(with_read_only_ ? std::optional(context_.read_only) : std::nullopt));
  close("the session has expired or the password is wrong");
}

// Each transaction records its subject as the holder of its session. The empty transaction does so for a client that
// only reads. Its outcome is ignored, because the client must not lose its connection for it.
void Connection::announce_login() {
  if (stage_ != Stage::Open || !context_.access.judge().identifies_callers()) return;
  const std::string_view subject = authentication_.identities().subject();
  if (subject == announced_subject_ || session_.read_only) return;
  announced_subject_ = subject;
  // The client of an ended certificate keeps its new session, so that its requests get a clear denial.
  if (context_.access.judge().is_revoked(subject)) return;
  const node::Caller caller{.session = session_.id, .generation = session_.generation, .principals = {subject}};
  context_.client.propose(caller, store::ZnodeTxn(), [](const node::Outcome& /*outcome*/) {});
}

// ---- requests in order --------------------------------------------------------------------------

void Connection::on_packet(std::string_view packet) {
  packet_memory_.release();
  ++statistics_.received;
  ++context_.counters.received;
  context_.clients.add(context_.loop.now(), env::client_of(socket_->peer().remote), packet.size());
  if (stage_ == Stage::Fresh) return on_connect(packet);
  if (replies_.ended()) return;
  // Requests that were received together with a request that must wait are kept. Then reading is paused.
  const bool has_begun = waiting_.empty() && may_begin() && requests_->begin(packet);
  if (has_begun) return;
  waiting_.emplace_back(packet);
  waiting_bytes_ += sizeof(std::string) + packet.size();
}

void Connection::begin_waiting() {
  size_t begun = 0;
  while (begun < waiting_.size() && may_begin() && requests_->begin(waiting_[begun])) ++begun;
  if (replies_.ended()) begun = waiting_.size();
  for (size_t i = 0; i < begun; ++i) waiting_bytes_ -= sizeof(std::string) + waiting_[i].size();
  waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(begun));
  if (waiting_.empty()) waiting_.shrink_to_fit();
}

// ---- notifications ------------------------------------------------------------------------------

// A client that may not read a znode gets no events of this znode (CVE-2024-23944).
void Connection::on_event(const WatchEvent& event, std::string_view packet) {
  if (requests_ != nullptr) requests_->count_watches();
  if (gone_ || !authentication_.identities().may_see(event.path, part_of(event.type), event.acl)) return;
  Chain bytes;
  bytes.append(packet);
  replies_.send_event(std::move(bytes), event.revision.value);
}

void Connection::on_session(uint64_t generation) {
  const bool ended = generation == 0;
  // If the client has requested the end of its session, the reply to this request follows.
  if (ended && requests_ != nullptr && requests_->closes_session()) return;
  if (!ended && generation <= session_.generation) return;
  replies_.send_ready();
  close(ended ? "the session has ended" : "the session moved to another connection");
}

// ZooKeeper's protocol cannot report lost events. A closed connection makes the client connect and set its watches
// again.
void Connection::on_gap() {
  const bool restores = requests_ != nullptr && requests_->restores_watches();
  if (restores || context_.watches.watching(id_)) close("events were lost");
}

// The session continues, and its client sends its credentials again on the next connection.
void Connection::on_access() {
  if (!authentication_.identities().review()) close("the client must authenticate again");
}

void Connection::try_out() {
  if (gone_ || stage_ != Stage::Open) return;
  const auth::TriedCaller caller = authentication_.identities().tried_caller();
  context_.client.try_session(caller, session_.id);
  const auth::RightsPtr rights = context_.access.standing_if_enabled(caller.subject).rights;
  size_t findings = 0;
  const auto try_watches = [&](WatchKinds kinds, store::ZnodePart part) {
    for (const std::string_view path : context_.watches.listing(id_, kinds)) {
      if (findings == TrialRounds::kMaxFindingsOfConnection) return;
      if (store::may_see(*rights, path, part)) continue;
      context_.access.note_missing(caller, store::right_to_see(path, part));
      ++findings;
    }
  };
  try_watches(kDataWatch | kPersistentWatch, store::ZnodePart::Data);
  try_watches(kChildWatch | kRecursiveWatch, store::ZnodePart::Children);
}

// ---- for operators ------------------------------------------------------------------------------

ConnectionStatistics Connection::statistics() const {
  ConnectionStatistics out = statistics_;
  out.connection = id_;
  out.remote = socket_->peer().remote;
  out.session = session_.id;
  out.timeout_ms = session_.timeout_ms;
  out.read_only = session_.read_only;
  out.reading = !paused_ && stage_ != Stage::Word;
  out.outstanding = replies_.outstanding() + waiting_.size();
  return out;
}

void Connection::reset_statistics() {
  const WallTime established = statistics_.established;
  statistics_ = {};
  statistics_.established = established;
  statistics_.last_xid = -1;
}

}  // namespace witan::api::zookeeper
