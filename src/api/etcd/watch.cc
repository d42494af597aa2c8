#include <algorithm>
#include <memory>
#include <utility>

#include <fmt/format.h>
#include <google/protobuf/unknown_field_set.h>

#include "api/etcd/callers.h"
#include "api/etcd/check_status.h"
#include "api/etcd/handlers.h"
#include "api/etcd/lower.h"
#include "api/etcd/watch_stream.h"
#include "core/auth/check_status.h"
#include "core/serving/access/trial_rounds.h"
#include "core/store/acl.h"
#include "core/store/feature_level.h"
#include "foundation/base/coding.h"
#include "foundation/base/planted.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

constexpr int64_t kInvalidId = -1;
constexpr Duration kRetryAfter = milliseconds(100);
// A response with history ends at the first revision boundary after this size.
constexpr size_t kCatchUpBytes = size_t{1} << 20;
// Revisions per read of history, as many as in etcd (watchBatchMaxRevs), because clients hold a response in memory.
constexpr size_t kCatchUpRevisions = 1000;
// Witan's own fields of WatchCreateRequest (docs/internals/formats/access.md).
constexpr int kPrefixesField = 1000;
constexpr int kHidesNothingField = 1001;
constexpr size_t kMaxWatchPrefixes = 256;

// Returns the parts of `range` that have the prefixes of the request; none if the request has too many prefixes.
std::vector<store::KeyRange> parts_of(const etcdserverpb::WatchCreateRequest& request, const store::KeyRange& range) {
  std::vector<store::KeyRange> parts;
  const auto& fields = etcdserverpb::WatchCreateRequest::GetReflection()->GetUnknownFields(request);
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() != kPrefixesField || field.type() != google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED)
      continue;
    const std::string& prefix = field.length_delimited();
    if (!range.contains(prefix)) continue;
    if (parts.size() == kMaxWatchPrefixes) return {};
    store::KeyRange part{prefix, auth::end_of_prefix(prefix)};
    const bool is_last_key = range.end == store::KeyRange::single(prefix).end;
    if (is_last_key) part.end = range.end;
    parts.push_back(std::move(part));
  }
  return parts;
}

bool hides_nothing(const etcdserverpb::WatchCreateRequest& request) {
  const auto& fields = etcdserverpb::WatchCreateRequest::GetReflection()->GetUnknownFields(request);
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() == kHidesNothingField && field.type() == google::protobuf::UnknownField::TYPE_VARINT)
      return field.varint() != 0;
  }
  return false;
}

bool may_read_all(const auth::Standing& caller, const store::KeyRange& range) {
  return caller.rights->allows(auth::Resource::Key, auth::Verb::Read, auth::Names{range.begin, range.end});
}

// A part of a watch may also cover health checks of which the caller gets only the status.
bool may_read_part(const auth::Standing& caller, const store::KeyRange& part) {
  return may_read_all(caller, part) || auth::may_read_check_status(*caller.rights, {part.begin, part.end});
}

// The event has an encoding of its own, because other watchers get the whole check.
EncodedEvent status_event(const EventRef& event, bool with_previous) {
  const store::Change& change = event.get();
  const store::Change shown{
      change.key, CheckStatusFilter::status_of(change.key, with_previous ? change.before : store::VersionRef()),
      CheckStatusFilter::status_of(change.key, change.after)};
  return {shown, event.revision(), with_previous};
}

// The hub has a copy of the range.
size_t memory_of_watcher(const store::KeyRange& range, std::span<const store::KeyRange> parts) {
  constexpr size_t kNodes = 640;  // in the maps of the stream and of the hub
  size_t bytes = kNodes + 2 * (range.begin.size() + range.end.size());
  for (const store::KeyRange& part : parts) bytes += sizeof(part) + part.begin.size() + part.end.size();
  return bytes;
}

size_t response_size(std::span<const EventRef> events, bool with_previous) {
  size_t size = 64;  // header and other fields
  for (const EventRef& ref : events) size += ref.events->event(ref.change, with_previous).size();
  return size;
}

}  // namespace

std::unique_ptr<StreamHandler> watch_watch(Service& service, CallKey call) {
  return std::make_unique<WatchStream>(service, call);
}

WatchStream::WatchStream(Service& service, CallKey call)
    : service_(service), call_(call), access_enabled_(service.access().enabled()),
      share_(service.options().access.limits), expiry_(service.loop()) {
  // As in etcd, each stream has a random interval, so that clients that connect together are not notified together.
  const Duration base = std::max<Duration>(service.options().progress_interval, milliseconds(100));
  progress_interval_ = base + Duration(service.rng().below(static_cast<uint64_t>(base.count() / 10 + 1)));
  const auth::Token* const token = service.access().judge().tables().token(auth::accessor_of(subject()));
  if (token != nullptr && token->expires_at_ms != 0) {
    expiry_.start(milliseconds(token->expires_at_ms - service.access().now().ms + 1), [this] { on_access(); });
  }
}

WatchStream::~WatchStream() {
  for (auto& [id, watcher] : watchers_) service_.watches().detach(std::exchange(watcher.attachment, 0));
  for (const auto& [id, watcher] : watchers_) release_memory(memory_of_watcher(watcher.range, watcher.parts));
  service_.loop().cancel(retry_);
  service_.loop().cancel(progress_timer_);
}

// ---- requests -----------------------------------------------------------------------------------

void WatchStream::on_message(std::string_view message) {
  etcdserverpb::WatchRequest request;
  if (!service_.parse_stream(call_, message, request)) return;
  switch (request.request_union_case()) {
    case etcdserverpb::WatchRequest::kCreateRequest: return create(request.create_request());
    case etcdserverpb::WatchRequest::kCancelRequest: return cancel(request.cancel_request().watch_id());
    case etcdserverpb::WatchRequest::kProgressRequest: return progress_all();
    case etcdserverpb::WatchRequest::REQUEST_UNION_NOT_SET: return;
  }
}

void WatchStream::create(const etcdserverpb::WatchCreateRequest& request) {
  if (request.start_revision() < 0) return refuse(text_of(Error::Compacted));
  const std::string_view from_key("\0", 1);
  store::KeyRange range{request.key().empty() ? std::string(from_key) : request.key(), request.range_end()};
  if (range.end.empty()) {
    range = store::KeyRange::single(range.begin);
  } else if (range.end == from_key) {
    range.end.clear();
  } else if (range.begin >= range.end) {
    return refuse("mvcc: watcher range is empty");
  }
  const auth::Standing caller = standing();
  std::vector<store::KeyRange> parts = parts_of(request, range);
  if (!may_watch(caller, range, parts)) return refuse(deny(range));
  const int64_t id = request.watch_id() != 0 ? request.watch_id() : pick_id();
  if (watchers_.contains(id)) return refuse("mvcc: duplicate watch ID provided on the WatchStream");
  if (watchers_.size() >= service_.options().max_watches_per_stream) return refuse("etcdserver: too many watches");
  if (!share_.resize(caller, watchers_.size() + 1)) return refuse(text_of(Error::UserWatchers));
  const bool has_memory = reserve_memory(memory_of_watcher(range, parts));
  if (!has_memory) {
    share_.resize(caller, watchers_.size());
    return refuse("witan: the watches of this member use too much memory; cancel some first");
  }

  Watcher& watcher = watchers_[id];
  watcher.id = id;
  watcher.serial = ++last_serial_;
  watcher.range = std::move(range);
  watcher.parts = std::move(parts);
  if (service_.access().on_trial()) try_watcher(service_.transport().tried_caller(call_), watcher);
  watcher.only_parts = !may_read_all(caller, watcher.range);
  for (const int filter : request.filters()) {
    if (filter == etcdserverpb::WatchCreateRequest::NOPUT) watcher.no_put = true;
    if (filter == etcdserverpb::WatchCreateRequest::NODELETE) watcher.no_delete = true;
  }
  watcher.previous = request.prev_kv();
  watcher.fragment = request.fragment();
  watcher.hides_nothing = hides_nothing(request);
  watcher.progress = request.progress_notify();
  serials_[watcher.serial] = id;

  etcdserverpb::WatchResponse created = control(id);
  created.set_created(true);
  send_control(created);
  if (watcher.progress) arm_progress();
  start(watcher, store::Revision(request.start_revision()));
}

// A start at or below the present revision reads history first. Other watchers are live at once and wait for their
// start. While `present` is 0, the node has not reported its revision yet, so no start is known to be in the future.
void WatchStream::start(Watcher& watcher, store::Revision start_revision) {
  const store::Revision present = service_.watches().revision();
  watcher.start = start_revision;
  if (start_revision.value == 0) return go_live(watcher, present + 1);
  if (present.value != 0 && start_revision > present) return go_live(watcher, start_revision);
  fall_behind(watcher, start_revision);
  catch_up();
}

int64_t WatchStream::pick_id() {
  while (watchers_.contains(next_id_)) ++next_id_;
  return next_id_++;
}

void WatchStream::refuse(std::string_view reason) {
  etcdserverpb::WatchResponse response = control(kInvalidId);
  response.set_created(true);
  response.set_canceled(true);
  response.set_cancel_reason(std::string(reason));
  send_control(response);
}

bool WatchStream::has_invalid_token() const {
  return service_.access().enabled() && service_.transport().has_invalid_token(call_);
}

bool WatchStream::may_watch(const auth::Standing& caller, const store::KeyRange& range,
                            std::span<const store::KeyRange> parts) const {
  if (has_invalid_token()) return false;
  if (may_read_all(caller, range)) return true;
  return !parts.empty() && std::ranges::all_of(parts, [&](const auto& part) { return may_read_part(caller, part); });
}

std::string WatchStream::deny(const store::KeyRange& range) {
  service_.access().audit({"etcd", "Watch", subject(), service_.transport().remote(call_),
                           auth::describe_names({range.begin, range.end}), AuditRecord::Outcome::Denied});
  // etcd's clients compare the reason with the whole text of an error.
  if (has_invalid_token()) {
    return fmt::format("rpc error: code = Unauthenticated desc = {}", text_of(Error::InvalidAuthToken));
  }
  const Error error = service_.access().enabled() ? denial_of(subject()) : Error::PermissionDenied;
  return fmt::format("rpc error: code = {} desc = {}",
                     error == Error::UserEmpty ? "InvalidArgument" : "PermissionDenied", text_of(error));
}

size_t WatchStream::try_watcher(const auth::TriedCaller& caller, const Watcher& watcher) {
  const AccessControl& access = service_.access();
  const auth::Standing later = access.standing_if_enabled(caller.subject);
  size_t findings = 0;
  for (const store::KeyRange& range : watcher.parts.empty() ? std::vector{watcher.range} : watcher.parts) {
    if (watcher.parts.empty() ? may_read_all(later, range) : may_read_part(later, range)) continue;
    access.note_missing(caller, auth::missing_right(auth::Resource::Key, auth::Verb::Read, {range.begin, range.end}));
    ++findings;
  }
  return findings;
}

void WatchStream::try_out() {
  const auth::TriedCaller caller = service_.transport().tried_caller(call_);
  size_t findings = 0;
  for (const auto& [id, watcher] : watchers_) {
    findings += try_watcher(caller, watcher);
    if (findings >= TrialRounds::kMaxFindingsOfConnection) return;
  }
}

void WatchStream::on_access() {
  const auth::Standing caller = standing();
  const bool was_enabled = std::exchange(access_enabled_, service_.access().enabled());
  const auto is_denied = [&](const auto& entry) { return !may_watch(caller, entry.second.range, entry.second.parts); };
  // The client could not prove its user when it opened the stream. Clients close a cancelled watcher for good, but
  // resume the watchers of a stream that ends as unavailable, and then send their credentials.
  if (!was_enabled && std::ranges::any_of(watchers_, is_denied)) {
    for (auto& [id, watcher] : watchers_) service_.watches().detach(std::exchange(watcher.attachment, 0));
    return service_.fail(call_, Error::AccessEnabled);
  }
  for (auto next = watchers_.begin(); next != watchers_.end();) {
    Watcher& watcher = (next++)->second;
    watcher.only_parts = !may_read_all(caller, watcher.range);
    if (!may_watch(caller, watcher.range, watcher.parts)) cancel(watcher.id, deny(watcher.range));
  }
}

void WatchStream::cancel(int64_t id, std::string_view reason) {
  const auto it = watchers_.find(id);
  if (it == watchers_.end()) return;
  service_.watches().detach(std::exchange(it->second.attachment, 0));
  release_memory(memory_of_watcher(it->second.range, it->second.parts));
  serials_.erase(it->second.serial);
  watchers_.erase(it);
  if (share_.counts()) share_.resize(standing(), watchers_.size());
  etcdserverpb::WatchResponse response = control(id);
  response.set_canceled(true);
  response.set_cancel_reason(std::string(reason));
  send_control(response);
}

// Answers only if every watcher has been sent all events up to the present (etcd #15220, #20221). Watchers cancelled by
// compaction are ignored; in etcd they suppress progress until the client cancels them too.
void WatchStream::progress_all() {
  const store::Revision present = service_.watches().revision();
  bool any = false;
  for (const auto& [id, watcher] : watchers_) {
    if (watcher.state == State::Dead) continue;
    if (!is_synced(watcher, present)) return;
    any = true;
  }
  if (any) send_control(control(kInvalidId));
}

// ---- positions ----------------------------------------------------------------------------------

WatchStream::Watcher* WatchStream::find(uint64_t serial) {
  const auto it = serials_.find(serial);
  return it == serials_.end() ? nullptr : &watchers_.at(it->second);
}

bool WatchStream::congested() const {
  return service_.transport().pending(call_) > service_.options().watch_buffer_bytes;
}

// A client that has read all its events always gets a few more.
bool WatchStream::lacks_memory(size_t events) const {
  constexpr size_t kBytesOfEvent = 512;  // larger values are shared with the store
  const env::MemoryBudget& memory = service_.options().memory;
  const size_t bytes = std::min(events * kBytesOfEvent, memory.largest_reservation());
  if (memory.has_room(env::MemoryUse::Buffers, bytes)) return false;
  return bytes + service_.transport().pending(call_) > env::MemoryBudget::kSmall;
}

bool WatchStream::reserve_memory(size_t bytes) {
  MemoryAccount* const account = service_.transport().account(call_);
  return account == nullptr || account->resize_watches({.own = account->watch_bytes() + bytes, .subject = subject()});
}

void WatchStream::release_memory(size_t bytes) {
  if (MemoryAccount* const account = service_.transport().account(call_))
    account->resize_watches({.own = account->watch_bytes() - bytes});
}

void WatchStream::go_live(Watcher& watcher, store::Revision first) {
  watcher.state = State::Live;
  watcher.next = first;
  watcher.attachment = service_.watches().attach(watcher.range, first, *this, watcher.serial);
}

void WatchStream::fall_behind(Watcher& watcher, store::Revision from) {
  service_.watches().detach(std::exchange(watcher.attachment, 0));
  watcher.state = State::Behind;
  watcher.next = from;
  behind_.push_back(watcher.serial);
}

void WatchStream::on_events(uint64_t serial, std::span<const EventRef> events) {
  Watcher* watcher = find(serial);
  if (watcher == nullptr) return;
  if (congested()) return fall_behind(*watcher, events.front().revision());
  if (lacks_memory(events.size())) {
    fall_behind(*watcher, events.front().revision());
    return retry_later();
  }
  wanted_.clear();
  for (const EventRef& ref : events) {
    const Treatment treatment = treatment_of(*watcher, ref);
    if (treatment == Treatment::Deny) return cancel(watcher->id, deny(watcher->range));
    if (treatment == Treatment::Send) wanted_.push_back(ref);
  }
  if (wanted_.empty()) return;
  send_events(*watcher, wanted_, service_.header(wanted_.back().revision(), service_.client().view().term));
}

void WatchStream::on_detached(uint64_t serial, store::Revision from) {
  Watcher* watcher = find(serial);
  if (watcher == nullptr) return;
  watcher->attachment = 0;
  fall_behind(*watcher, from);
  catch_up();
}

// Reads the next slice of history for the first watcher in behind_, unless the client has enough unread data.
void WatchStream::catch_up() {
  while (!reading_ && retry_ == 0 && !behind_.empty() && !congested()) {
    if (lacks_memory(1)) return retry_later();
    Watcher* watcher = find(behind_.front());
    behind_.pop_front();
    if (watcher == nullptr || watcher->state != State::Behind) continue;
    watcher->state = State::Reading;
    reading_ = true;
    node::HistoryRequest request{.ranges = {watcher->range}, .from = watcher->next, .max_batches = kCatchUpRevisions};
    node::Caller caller = service_.caller(call_);
    if (watcher->only_parts) {
      request.ranges = watcher->parts;
      caller.principals.push_back(auth::kCheckStatusReader);  // send_response() reduces the checks
    }
    service_.client().history(caller, std::move(request),
                              [&service = service_, call = call_, serial = watcher->serial](const auto& answer) {
                                auto* self = static_cast<WatchStream*>(service.transport().handler(call));
                                if (self != nullptr) self->on_history(serial, answer);
                              });
  }
}

void WatchStream::on_history(uint64_t serial, const node::Answer<node::History>& answer) {
  reading_ = false;
  Watcher* watcher = find(serial);
  if (watcher == nullptr || watcher->state != State::Reading) return catch_up();  // cancelled meanwhile
  if (!answer) {
    if (answer.error().refusal == node::Refusal::Stopping) return service_.fail(call_, Error::Stopped);
    if (answer.error().refusal == node::Refusal::Denied) {
      cancel(watcher->id, deny(watcher->range));
      return catch_up();
    }
    fall_behind(*watcher, watcher->next);
    return retry_later();
  }
  if (answer->was_compacted) {
    send_compacted(*watcher, *answer);
    return catch_up();
  }
  size_t events = 0;
  for (const store::ChangeBatchPtr& batch : answer->batches) events += batch->changes.size();
  if (lacks_memory(events)) {
    fall_behind(*watcher, watcher->next);
    return retry_later();
  }
  const bool is_sent = send_history(*watcher, *answer);
  if (!is_sent) {
    cancel(watcher->id, deny(watcher->range));
    return catch_up();
  }
  watcher->next = std::max(watcher->next, answer->through + 1);
  // No change between history and live events can be missing if `through` has reached the loop's revision (core F3).
  if (answer->caught_up && answer->through >= service_.watches().revision()) {
    go_live(*watcher, watcher->next);
  } else {
    fall_behind(*watcher, watcher->next);
  }
  catch_up();
}

void WatchStream::retry_later() {
  if (retry_ != 0) return;
  retry_ = service_.loop().call_at(service_.loop().now() + kRetryAfter, [this] {
    retry_ = 0;
    catch_up();
  });
}

bool WatchStream::send_history(Watcher& watcher, const node::History& history) {
  std::vector<BatchEvents> batches;
  batches.reserve(history.batches.size());
  const Header header = service_.header(std::max(history.revision, history.through), history.term);
  wanted_.clear();
  size_t bytes = 0;
  for (const store::ChangeBatchPtr& batch : history.batches) {
    BatchEvents& events = batches.emplace_back(batch);
    if (batch->revision < watcher.next) continue;
    if (bytes >= kCatchUpBytes) {
      send_events(watcher, wanted_, header);
      wanted_.clear();
      bytes = 0;
    }
    for (uint32_t i = 0; i < batch->changes.size(); ++i) {
      const store::Change& change = batch->changes[i];
      if (!watcher.range.contains(change.key)) continue;
      const Treatment treatment = treatment_of(watcher, {&events, i});
      if (treatment == Treatment::Deny) return false;
      if (treatment == Treatment::Skip) continue;
      wanted_.push_back({&events, i});
      bytes += events.event(i, watcher.previous).size();
    }
  }
  if (!wanted_.empty()) send_events(watcher, wanted_, header);
  return true;
}

// The watcher is already created, so the cancellation is a response of its own. As in etcd, its header has no revision.
void WatchStream::send_compacted(Watcher& watcher, const node::History& history) {
  watcher.state = State::Dead;
  etcdserverpb::WatchResponse response = control(watcher.id);
  response.mutable_header()->set_revision(0);
  response.set_canceled(true);
  response.set_compact_revision(history.compacted.value);
  send_control(response);
}

// ---- responses ----------------------------------------------------------------------------------

// The right on the range was checked before, but each event has the ACL of its znode.
WatchStream::Treatment WatchStream::treatment_of(const Watcher& watcher, const EventRef& event) const {
  const store::Change& change = event.get();
  if (change.after ? watcher.no_put : watcher.no_delete) return Treatment::Skip;
  const auto has_key = [&](const store::KeyRange& part) { return part.contains(change.key); };
  if (watcher.only_parts && std::ranges::none_of(watcher.parts, has_key)) return Treatment::Skip;
  if (event.events->batch().znode_events == nullptr) return Treatment::Send;
  const AccessControl& access = service_.access();
  if (!access.enabled() && service_.client().view().feature_level < store::kFeatureOfBindingAcls)
    return Treatment::Send;
  const std::string_view caller = subject();
  if (store::allows(event.events->acl_of(change.key), {&caller, 1}, store::perm::kRead)) return Treatment::Send;
  if (access.judge().identifies_callers() && access.standing_if_enabled(caller).rights->is_root())
    return Treatment::Send;
  return watcher.hides_nothing ? Treatment::Deny : Treatment::Skip;
}

void WatchStream::send_events(Watcher& watcher, std::span<const EventRef> events, const Header& header) {
  watcher.quiet = false;
  const size_t limit = service_.options().max_request_bytes + kMessageOverhead;
  if (!watcher.fragment || events.size() < 2 || response_size(events, watcher.previous) < limit) {
    return send_response(watcher, events, header, false);
  }
  size_t first = 0;
  while (first < events.size()) {
    size_t last = first + 1;  // a fragment has at least one event, whatever its size
    size_t size = response_size(events.subspan(first, 1), watcher.previous);
    while (last < events.size()) {
      size += events[last].events->event(events[last].change, watcher.previous).size();
      if (size >= limit) break;
      ++last;
    }
    send_response(watcher, events.subspan(first, last - first), header, last < events.size());
    first = last;
  }
}

void WatchStream::send_response(const Watcher& watcher, std::span<const EventRef> events, const Header& header,
                                bool more) {
  std::string front;
  put_header(front, header);
  FieldWriter fields(front);
  fields.sint(2, watcher.id);
  if (more) fields.uint(7, 1);
  Chain message;
  message.append(front);
  const auth::RightsPtr rights = watcher.only_parts ? standing().rights : nullptr;
  for (const EventRef& ref : events) {
    if (rights != nullptr && CheckStatusFilter::hides(*rights, ref.get().key)) {
      status_event(ref, watcher.previous).append_to(message);
    } else {
      ref.events->event(ref.change, watcher.previous).append_to(message);
    }
  }
  service_.transport().send(call_, std::move(message));
}

etcdserverpb::WatchResponse WatchStream::control(int64_t id) const {
  etcdserverpb::WatchResponse response;
  fill(*response.mutable_header(), service_.header(service_.watches().revision(), service_.client().view().term));
  response.set_watch_id(id);
  return response;
}

void WatchStream::send_control(const etcdserverpb::WatchResponse& response) { service_.send(call_, response); }

// ---- progress -----------------------------------------------------------------------------------

bool WatchStream::is_synced(const Watcher& watcher, store::Revision present) {
  const bool live = watcher.state == State::Live;
  const bool behind = watcher.state == State::Behind || watcher.state == State::Reading;
  return (live || (behind && planted(Bug::ProgressAheadOfEvents))) && present >= watcher.start;
}

void WatchStream::arm_progress() {
  if (progress_timer_ != 0) return;
  progress_timer_ = service_.loop().call_at(service_.loop().now() + progress_interval_, [this] { on_progress_tick(); });
}

// Progress uses the same queue as events (core F5), so a live watcher has been sent all events up to `present`.
void WatchStream::on_progress_tick() {
  progress_timer_ = 0;
  const store::Revision present = service_.watches().revision();
  bool wanted = false;
  for (auto& [id, watcher] : watchers_) {
    if (!watcher.progress) continue;
    wanted = true;
    const bool due = watcher.quiet && is_synced(watcher, present);
    watcher.quiet = true;
    if (due) send_control(control(id));
  }
  if (wanted) arm_progress();
}

}  // namespace witan::api::etcd
