#include "client/connection/group.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "foundation/base/planted.h"

namespace witan::client {
namespace {

constexpr Duration kGroupTimeout = seconds(5);  // of one request

std::string member_key(const std::string& prefix, LeaseId lease) { return fmt::format("{}{:x}", prefix, lease); }

// Returns null if the key or its value does not have the format of a member.
std::optional<GroupMember> parse_member(const std::string& prefix, const KeyValue& kv) {
  const size_t line = kv.value.find('\n');
  if (kv.lease == 0 || line == std::string::npos || kv.key != member_key(prefix, kv.lease)) return std::nullopt;
  return GroupMember{.key = kv.key,
                     .address = kv.value.substr(0, line),
                     .data = kv.value.substr(line + 1),
                     .joined = kv.create_revision};
}

bool joined_before(const GroupMember& a, const GroupMember& b) {
  return std::tie(a.joined, a.key) < std::tie(b.joined, b.key);
}

void apply(const std::string& prefix, const Event& event, std::vector<GroupMember>& members) {
  std::erase_if(members, [&](const GroupMember& member) { return member.key == event.kv.key; });
  if (event.type == EventType::Delete) return;
  auto member = parse_member(prefix, event.kv);
  if (!member) return;
  const bool moves = planted(Bug::UpdatedMemberMovesBack);
  const auto place = moves ? members.end() : std::ranges::upper_bound(members, *member, joined_before);
  members.insert(place, *std::move(member));
}

}  // namespace

Group::Group(Api& api, const std::string& name, Handlers handlers)
    : api_(api), prefix_(name + "/"), handlers_(std::move(handlers)) {
  proceed();
}

Group::Group(Api& api, const std::string& name, GroupEntry entry, Handlers handlers)
    : api_(api), prefix_(name + "/"), entry_(std::move(entry)), handlers_(std::move(handlers)),
      session_(std::make_unique<Session>(api, SessionOptions{.ttl = entry_.ttl})) {
  // The handlers run later, because a handler may destroy the session and a listener must not.
  const auto on_refused = [this](const Error& error) {
    api_.loop().post(guard_.wrap([this, error] {
      if (joins() && !waits_after(error)) end(error);
    }));
  };
  listener_ = session_->listen({.on_lost = [this](LeaseId) { api_.loop().post(guard_.wrap([this] { notify(); })); },
                                .on_granted = [this](LeaseId) { restart(); },
                                .on_renewed = {},
                                .on_refused = on_refused});
}

Group::~Group() { api_.loop().cancel(timer_); }

std::optional<size_t> Group::self() const {
  if (session_ == nullptr || !session_->holds(own_.lease)) return std::nullopt;
  const auto found = std::ranges::find(view_.members, own_.key, &GroupMember::key);
  if (found == view_.members.end()) return std::nullopt;
  return static_cast<size_t>(found - view_.members.begin());
}

void Group::update(std::string data) {
  entry_.data = std::move(data);
  proceed();
}

void Group::leave() {
  if (!joins()) return;
  session_->unlisten(listener_);
  session_->close();
  api_.loop().post(guard_.wrap([this] { notify(); }));
  proceed();
}

// ---- Requests -----------------------------------------------------------------------------------

// Wraps the callback of a request, so that the callback does nothing after another request has started.
template <class Next>
auto Group::then(Next next) {
  busy_ = true;
  return guard_.wrap([this, step = ++step_, next = std::move(next)](const auto& response) mutable {
    if (step != step_) return;
    busy_ = false;
    if (!response) return on_failure(response.error());
    next(*response);
  });
}

// Sends the next request that is needed, unless another one is under way.
void Group::proceed() {
  if (busy_) return;
  if (!joins()) {
    if (watch_ == nullptr) read(0, api_.loop().now());
    return;
  }
  const LeaseId lease = session_->lease();
  if (lease == 0) return;  // restart() follows
  if (own_.lease != lease) own_ = {.lease = lease, .key = member_key(prefix_, lease), .value = {}};
  if (watch_ == nullptr || own_.value != value()) write(lease);
}

void Group::drop_requests() {
  ++step_;
  pager_.reset();
  api_.loop().cancel(std::exchange(timer_, 0));
  busy_ = false;
}

// Proceeds without waiting for earlier requests, such as those with an old lease.
void Group::restart() {
  drop_requests();
  proceed();
}

void Group::retry() {
  busy_ = true;
  timer_ = api_.loop().call_at(api_.loop().now() + api_.pause(backoff_), [this] {
    timer_ = 0;
    busy_ = false;
    proceed();
  });
}

void Group::read(Revision revision, Instant sent) {
  busy_ = true;
  listed_.clear();
  pager_.emplace(api_, RangeRequest{.key = prefix_, .range_end = prefix_end(prefix_), .revision = revision});
  pager_->read_rest([this, sent](const Result<RangeResponse>& page) { on_page(page, sent); });
}

void Group::on_page(const Result<RangeResponse>& page, Instant sent) {
  if (!page) return on_failure(page.error());
  for (const KeyValue& kv : page->kvs) {
    if (auto member = parse_member(prefix_, kv)) listed_.push_back(*std::move(member));
  }
  if (page->more) return;
  busy_ = false;
  adopt(sent);
}

// Writes the key of this member if nothing has changed the key since it was last seen. A late copy of an earlier
// request therefore has no effect.
void Group::write(LeaseId lease) {
  std::string written = value();
  TxnRequest request;
  request.compare = {Compare::mod_revision(own_.key, CompareResult::Equal, own_.mod_revision)};
  request.success = {{PutRequest{.key = own_.key, .value = written, .lease = lease}}};
  request.failure = {{RangeRequest{.key = own_.key}}};
  api_.txn(request, kGroupTimeout,
           then([this, written = std::move(written), sent = api_.loop().now()](const TxnResponse& response) mutable {
             on_write(response, std::move(written), sent);
           }));
}

void Group::on_write(const TxnResponse& response, std::string written, Instant sent) {
  const Revision revision = response.header.revision;
  if (!response.succeeded) {
    const RangeResponse* own = response.range(0);
    if (own == nullptr) return end({Code::Corrupt, "the server's response does not fit the transaction"});
    learn(revision, own->kvs.empty() ? KeyValue() : own->kvs.front());
    return retry();
  }
  // Frequent writes mean that another program keeps changing the key.
  const Instant now = api_.loop().now();
  if (now - std::exchange(last_write_, now) > 2 * Backoff::kLongest) backoff_.reset();
  learn(revision, {.mod_revision = revision, .value = std::move(written), .lease = own_.lease});
  if (watch_ == nullptr) return read(revision, sent);
  proceed();
}

void Group::on_failure(const Error& error) {
  // NotFound: the lease has ended. OutOfRange: the revision of a read was compacted. Exhausted: also for data that is
  // too large, because update() can replace the data.
  const bool next_request_differs =
      error.code == Code::NotFound || error.code == Code::OutOfRange || error.code == Code::Exhausted;
  if (!next_request_differs && !waits_after(error)) return end(error);
  if (error.code == Code::NotFound && joins()) session_->check(own_.lease);
  // A member that may not read the group would keep its share of an outdated view.
  const bool has_key = joins() && own_.mod_revision != 0;
  if (has_key && error_kind(error) == ErrorKind::PermissionDenied) session_->give_up(own_.lease);
  retry();
}

// ---- Views --------------------------------------------------------------------------------------

void Group::adopt(Instant sent) {
  view_ = {.number = pager_->revision(), .members = std::exchange(listed_, {})};
  std::ranges::sort(view_.members, joined_before);
  confirmed_ = sent;
  const ViewOptions options{.key = prefix_,
                            .range_end = prefix_end(prefix_),
                            .start = ViewStart::after(*pager_),
                            .completeness = Completeness::State};
  pager_.reset();
  watch_ = std::make_unique<ViewWatch>(
      api_, options,
      ViewWatch::Handlers{.on_batch = [this](const ViewBatch& batch) { on_batch(batch); },
                          .on_end = [this](const ViewEnd& end_of_watch) { on_watch_end(end_of_watch); }});
  proceed();  // the data may have been replaced during the request
  notify();
}

void Group::on_batch(const ViewBatch& batch) {
  if (!joins()) backoff_.reset();
  confirmed_ = batch.confirmed.value_or(confirmed_);
  if (batch.events.empty()) return;
  for (const Event& event : batch.events) {
    apply(prefix_, event, view_.members);
    if (event.kv.key != own_.key) continue;
    learn(event.kv.mod_revision, event.type == EventType::Delete ? KeyValue() : event.kv);
  }
  view_.number = batch.events.back().kv.mod_revision;
  // Another program has changed the key of this member.
  if (!busy_ && joins() && session_->holds(own_.lease) && own_.value != value()) retry();
  notify();
}

void Group::on_watch_end(const ViewEnd& end_of_watch) {
  watch_.reset();
  if (end_of_watch.reason == ViewEnd::Reason::Refused) {
    drop_requests();
    return on_failure(end_of_watch.error);
  }
  if (end_of_watch.reason == ViewEnd::Reason::Restored) own_ = {};
  // A write in progress may be older than the view, so its revision must not number the next view.
  restart();
}

// Notes the state of this member's key at `revision`; `own` is empty if the key does not exist.
void Group::learn(Revision revision, const KeyValue& own) {
  if (revision < own_.known_at) return;
  own_.known_at = revision;
  own_.mod_revision = own.mod_revision;
  own_.value = own.mod_revision != 0 && own.lease == own_.lease ? std::optional(own.value) : std::nullopt;
}

void Group::notify() {
  // The callback may destroy the group, which owns the callback.
  const auto alive = guard_.watch();
  auto on_change = std::move(handlers_.on_change);
  on_change();
  if (!alive.expired()) handlers_.on_change = std::move(on_change);
}

void Group::end(Error error) {
  drop_requests();
  busy_ = true;
  watch_.reset();
  if (joins()) {
    session_->unlisten(listener_);
    session_->close();
  }
  auto on_end = std::move(handlers_.on_end);
  on_end(std::move(error));
}

}  // namespace witan::client
