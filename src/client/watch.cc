#include "client/watch.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace witan::client {
namespace {

// Age at which a progress notification is trusted as a resume point.
constexpr Duration kSettled = seconds(5);
// Time that a server is given to send the history to a new watch.
constexpr Duration kHistorySent = milliseconds(500);

}  // namespace

Watch::Watch(Api& api, WatchOptions options, Handlers handlers)
    : api_(api), options_(std::move(options)), handlers_(std::move(handlers)), next_(options_.start),
      own_stream_(options_.own_stream ? std::make_unique<WatchStream>(api) : nullptr),
      stream_(own_stream_ != nullptr ? *own_stream_ : api.watch_stream()), id_(stream_.add(*this)) {}

Watch::~Watch() { stream_.remove(id_); }

// The request starts at the last delivered revision, because a watch that starts at a future revision keeps the server
// from answering request_progress() (etcd #20221). on_response() drops the repeated events.
WatchCreateRequest Watch::request() {
  pending_.clear();
  progress_ = 0;
  const bool late = planted(Bug::WatchResumesLate) && next_ > options_.start;
  const Revision last = next_ > 1 ? next_ - 1 : next_;
  return {.key = options_.key,
          .range_end = options_.range_end,
          .start_revision = late ? next_ + 1 : last,
          .progress_notify = true,
          .prev_kv = options_.prev_kv,
          .fragment = true};
}

void Watch::on_response(WatchResponse response) {
  if (response.canceled) return on_canceled(response);
  if (response.created) return on_created(response.header);
  const bool progress = response.events.empty() && pending_.empty() && !response.fragment;
  for (Event& event : response.events) {
    if (event.kv.mod_revision >= next_) pending_.push_back(std::move(event));
  }
  if (response.fragment) return;
  // The revision in a response header can be higher than the revisions of later events, because a server sends history
  // in parts.
  if (progress) return deliver(response.header.revision);
  if (!pending_.empty()) deliver(pending_.back().kv.mod_revision);
}

// An old etcd server can send a progress notification before the events that the notification covers (etcd #15220). A
// watch that resumed after the notified revision would miss these events. There are two defences:
// 1. Notifications are ignored for kHistorySent, because etcd sends history to new watches only every 100 ms.
// 2. A notification advances next_ only after the stream has worked for another kSettled.
void Watch::on_progress(Revision revision) {
  const Instant now = api_.loop().now();
  if (now - accepted_ < kHistorySent) return;
  if (progress_ == 0 || now - progress_at_ > kSettled) {
    if (next_ != 0) next_ = std::max(next_, progress_ + 1);
    progress_ = revision;
    progress_at_ = now;
  }
  if (!handlers_.on_progress) return;
  // The callback may destroy the watch, which owns the handlers.
  const auto alive = guard_.watch();
  auto on_progress = std::move(handlers_.on_progress);
  on_progress(revision);
  if (!alive.expired()) handlers_.on_progress = std::move(on_progress);
}

void Watch::on_created(const ResponseHeader& header) {
  accepted_ = api_.loop().now();
  // The header of a lagging member may have a lower revision than this client has already seen.
  if (next_ == 0) next_ = std::max(header.revision, api_.revision()) + 1;
  api_.saw(header);
  if (auto on_start = std::exchange(handlers_.on_start, nullptr)) on_start(next_ - 1);
}

void Watch::on_canceled(const WatchResponse& response) {
  if (response.compact_revision == 0) return end({.error = {Code::Refused, response.cancel_reason}});
  end({.error = {Code::OutOfRange,
                 "the history before revision " + std::to_string(response.compact_revision) + " was compacted"},
       .compact_revision = response.compact_revision + 1});
}

void Watch::deliver(Revision revision) {
  if (revision < next_) return;
  next_ = revision + 1;
  // The callback may destroy the watch, which owns the handlers.
  const auto alive = guard_.watch();
  auto on_batch = std::move(handlers_.on_batch);
  on_batch({.events = std::exchange(pending_, {}), .revision = revision});
  if (!alive.expired()) handlers_.on_batch = std::move(on_batch);
}

void Watch::end(WatchEnd end) {
  auto on_end = std::move(handlers_.on_end);
  on_end(std::move(end));
}

}  // namespace witan::client
