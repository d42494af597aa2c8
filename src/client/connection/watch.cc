#include "client/connection/watch.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/connection/pager.h"
#include "client/connection/server_version.h"
#include "foundation/base/planted.h"

namespace witan::client {
namespace {

constexpr Duration kStatusTimeout = seconds(5);

}  // namespace

Watch::Watch(Api& api, WatchOptions options, Handlers handlers)
    : api_(api), options_(std::move(options)), handlers_(std::move(handlers)), next_(options_.start),
      own_stream_(options_.own_stream ? std::make_unique<WatchStream>(api) : nullptr),
      stream_(own_stream_ != nullptr ? *own_stream_ : api.watch_stream()), id_(stream_.add(*this)) {
  if (next_ == 0) {
    start_ = api_.start_before_writes([this] { start_now(); });
  } else if (!options_.restores) {
    options_.restores = api_.restores();
  }
  seen_ = std::min(next_ - 1, api_.revision());
}

void Watch::start_now() {
  seen_ = api_.revision();
  next_ = seen_ + 1;
  options_.restores = api_.restores();
}

Watch::~Watch() {
  stream_.remove(id_);
  api_.cancel_start(start_);
}

// The request starts at the last delivered revision, because a watch that starts at a future revision keeps the server
// from answering request_progress() (etcd #20221), and because an old etcd serves the revision of a compaction without
// its deletions. on_response() drops the repeated events.
WatchCreateRequest Watch::request() {
  pending_.clear();
  ++requests_;
  answers_ = Answers::NoMember;
  awaits_progress_ = false;
  const bool late = planted(Bug::WatchResumesLate) && next_ > options_.start;
  const Revision last = next_ > 1 && next_ != compacted_ ? next_ - 1 : next_;
  from_now_ = next_ == 0;
  return {.key = options_.key,
          .range_end = options_.range_end,
          .start_revision = late ? next_ + 1 : last,
          .progress_notify = true,
          .prev_kv = options_.prev_kv,
          .fragment = true,
          .prefixes = options_.prefixes,
          .hides_nothing = options_.hides_nothing};
}

void Watch::on_response(WatchResponse response) {
  if (response.canceled) return on_canceled(response);
  if (response.created) return on_created(response.header);
  const bool progress = response.events.empty() && pending_.empty() && !response.fragment;
  std::erase_if(response.events, [this](const Event& event) { return event.kv.mod_revision < next_; });
  if (!response.events.empty()) pending_.push_back(std::move(response.events));
  if (response.fragment) return;
  // The revision in a response header can be higher than the revisions of later events, because a server sends history
  // in parts.
  if (progress) return deliver(response.header.revision);
  if (!pending_.empty()) deliver(pending_.back().back().kv.mod_revision);
}

void Watch::request_progress() {
  if (answers_ == Answers::NotAsked) return read_version();
  if (answers_ != Answers::Ordered) return;
  awaits_progress_ = true;
  stream_.request_progress();
}

// The members of a cluster have different versions during an upgrade, so only the answer of the watch's member counts.
// A member that denies the call counts as old.
void Watch::read_version() {
  answers_ = Answers::Asking;
  auto done = [this, request = requests_](const Result<std::string>& status) {
    if (request != requests_) return;
    if (!status) {
      answers_ = is_passing(status.error()) ? Answers::NotAsked : Answers::Early;
      return;
    }
    const ServerVersion version = ServerVersion::from_status(*status);
    answers_ = version.member == member_ && version.orders_progress() ? Answers::Ordered : Answers::Early;
    request_progress();
  };
  api_.call(ServerVersion::kPath, {}, Api::Effect::Reads, kStatusTimeout, guard_.wrap(done));
}

// An answer reaches all watches of the stream, also those that have not checked the version.
void Watch::on_progress(Revision revision) {
  if (!awaits_progress_ || !pending_.empty()) return;
  awaits_progress_ = false;
  deliver(revision);
}

// The stream has removed the watch, and has reported the refusal to Troubles.
void Watch::on_refused(Error error) {
  const Life life = member_ == 0 ? Life::Starting : Life::Running;
  if (!options_.resumes || !api_.resumption().waits(error, life)) return end({.error = std::move(error)});
  ++requests_;  // outdates the calls in progress
  answers_ = Answers::NoMember;
  check_later_.cancel();
  resume_later_.start(api_.pause(backoff_), [this] { create_again(); });
}

void Watch::on_created(const ResponseHeader& header) {
  member_ = header.member_id;
  answers_ = Answers::NotAsked;
  api_.saw(header);
  // The header of a lagging member may have a lower revision than this client has already seen.
  if (next_ == 0) start_now();
  if (was_restored()) return end_restored();
  if (header.revision < seen_) check_for_restore();
  seen_ = std::max(seen_, header.revision);
  api_.cancel_start(std::exchange(start_, 0));
  // A write of this client may have overtaken the request (WatchTest.WriteThatOvertakesTheWatchIsDelivered).
  if (from_now_ && header.revision >= next_) return create_again();
  if (auto on_start = std::exchange(handlers_.on_start, nullptr)) on_start(next_ - 1);
}

// A restore of etcd keeps the cluster's id, and so does a cluster that has lost its data. Only a linearizable read
// tells such a cluster from a member that lags.
void Watch::check_for_restore() {
  // Another caller may have noticed the restore since the last attempt. A second notice would end its new sessions.
  if (was_restored()) return end_restored();
  auto done = [this, request = requests_](const Result<>& checked) {
    if (request != requests_) return;
    if (was_restored()) return end_restored();
    if (!checked && is_passing(checked.error())) check_later_.start(kStatusTimeout, [this] { check_for_restore(); });
  };
  api_.check_for_restore(seen_, {.key = options_.key, .count_only = true}, kStatusTimeout, guard_.wrap(done));
}

bool Watch::was_restored() const {
  return options_.restores != api_.restores() && !planted(Bug::WatchSleepsThroughRestore);
}

void Watch::end_restored() {
  end({.error =
           {Code::OutOfRange,
            "the cluster was restored or replaced, so earlier changes may have been taken back: read the keys again"},
       .restored = true});
}

void Watch::on_canceled(const WatchResponse& response) {
  const Revision compacted = response.compact_revision;
  if (compacted == 0) return end({.error = {Code::Refused, response.cancel_reason}});
  if (compacted != next_ || compacted == compacted_) return end_compacted(compacted);
  api_.has_compacted_changes(compacted, kStatusTimeout, guard_.wrap([this, compacted](const Result<bool>& whole) {
    if (whole && *whole) {
      compacted_ = compacted;
    } else if (whole || (whole.error().code != Code::Unavailable && whole.error().code != Code::Unknown)) {
      return end_compacted(compacted);
    }
    create_again();
  }));
}

void Watch::end_compacted(Revision compacted) {
  std::string message = "the history before revision " + std::to_string(compacted) + " was compacted";
  if (compacted == next_) message += ", and this server may have dropped the deletions of that revision";
  end({.error = {Code::OutOfRange, std::move(message)}, .compact_revision = compacted + 1});
}

// Adds the new watch first, because the stream closes with its last watch.
void Watch::create_again() { stream_.remove(std::exchange(id_, stream_.add(*this))); }

void Watch::deliver(Revision revision) {
  if (revision < next_) return;
  backoff_.reset();
  next_ = revision + 1;
  seen_ = std::max(seen_, revision);
  // The callback may destroy the watch, which owns the handlers.
  const auto alive = guard_.watch();
  auto on_batch = std::move(handlers_.on_batch);
  std::vector<Event> events;
  for (std::vector<Event>& part : std::exchange(pending_, {})) {
    if (events.empty()) {
      events = std::move(part);
    } else if (options_.in_parts) {
      on_batch({.events = std::exchange(events, std::move(part)), .revision = revision, .more = true});
      if (alive.expired()) return;
    } else {
      events.insert(events.end(), std::make_move_iterator(part.begin()), std::make_move_iterator(part.end()));
    }
  }
  on_batch({.events = std::move(events), .revision = revision});
  if (!alive.expired()) handlers_.on_batch = std::move(on_batch);
}

void Watch::end(WatchEnd end) {
  stream_.remove(id_);
  ++requests_;  // outdates the calls in progress
  check_later_.cancel();
  api_.cancel_start(std::exchange(start_, 0));
  auto on_end = std::move(handlers_.on_end);
  on_end(std::move(end));
}

}  // namespace witan::client
