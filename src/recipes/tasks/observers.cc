#include "recipes/tasks/observers.h"

#include <utility>

#include "client/connection/resumption.h"

namespace witan::tasks {
namespace {

constexpr Duration kObserverTimeout = seconds(5);
// A watch does not notice a restore of the cluster from a backup, so the task is also read this often.
constexpr Duration kReadAgainAfter = seconds(30);

}  // namespace

EndObserver::EndObserver(client::Api& api, Keys keys, std::string id, client::Api::Done<Stored> done)
    : api_(api), keys_(std::move(keys)), id_(std::move(id)), done_(std::move(done)), timer_(api.loop()) {
  read();
}

void EndObserver::read() {
  watch_.reset();
  timer_.cancel();
  read_task(api_, keys_, id_, kObserverTimeout, guard_.wrap([this](Result<Stored> task) { on_read(std::move(task)); }));
}

void EndObserver::on_read(Result<Stored> task) {
  if (!task && api_.resumption().waits(task.error(), life_)) {
    return timer_.start(api_.pause(backoff_), [this] { read(); });
  }
  if (!task || has_ended(task->record.state)) return done_(std::move(task));
  life_ = client::Life::Running;
  client::Watch::Handlers handlers;
  handlers.on_batch = [this](const client::WatchBatch& batch) {
    if (!batch.events.empty()) read();
  };
  handlers.on_end = [this](const client::WatchEnd&) { timer_.start(api_.pause(backoff_), [this] { read(); }); };
  watch_ = std::make_unique<client::Watch>(
      api_, client::WatchOptions{.key = keys_.task(id_), .range_end = {}, .start = task->revision + 1},
      std::move(handlers));
  timer_.start(kReadAgainAfter, [this] { read(); });
}

// The keys of the workers follow those of the tasks.
Tally::Tally(client::Api& api, Keys keys, Function<void(Result<Counts>)> on_change, DeletedFailures deleted)
    : keys_(std::move(keys)), deleted_(deleted), on_change_(std::move(on_change)),
      follower_(api, keys_.task(""), client::prefix_end(keys_.worker("")),
                {.on_change = [this](const client::Event& change) { count(change); },
                 .on_current =
                     [this] {
                       if (std::exchange(reported_, counts_) != counts_) on_change_(counts_);
                     },
                 .on_stale = [this] { start_again(); },
                 .on_error = [this](const Error& error) { on_change_(error); }}) {}

bool Tally::outlasts_its_key(size_t index) const {
  const bool is_failure = index == static_cast<size_t>(State::Failed) || index == static_cast<size_t>(State::Cancelled);
  return is_failure && deleted_ == DeletedFailures::Counted;
}

void Tally::start_again() {
  std::erase_if(indexes_, [this](const auto& entry) { return !outlasts_its_key(entry.second); });
  counts_ = {};
  for (const auto& [key, index] : indexes_) ++counts_[index];
  follower_.restart();
}

void Tally::count(const client::Event& change) {
  std::string key = change.kv.key;
  const bool is_deleted = change.type == client::EventType::Delete;
  if (const auto old = indexes_.find(key); old != indexes_.end()) {
    if (is_deleted && outlasts_its_key(old->second)) return;
    --counts_[old->second];
    indexes_.erase(old);
  }
  if (is_deleted) return;
  const ParsedKey::Kind kind = keys_.parse(key).kind;
  size_t index = kUnreadable;
  if (kind == ParsedKey::Kind::Worker && decode_worker(change.kv.value)) index = kWorkers;
  if (kind == ParsedKey::Kind::Task) {
    if (const Result<Record> record = decode_record(change.kv.value)) index = static_cast<size_t>(record->state);
  }
  ++counts_[index];
  indexes_.emplace(std::move(key), index);
}

}  // namespace witan::tasks
