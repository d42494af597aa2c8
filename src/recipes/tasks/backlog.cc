#include "recipes/tasks/backlog.h"

#include <utility>

#include "recipes/tasks/records.h"

namespace witan::tasks {

Backlog::Backlog(client::Api& api, const Keys& keys, Task on_change)
    : keys_(keys), on_change_(std::move(on_change)),
      follower_(api, keys.task(""), client::prefix_end(keys.task("")),
                {.on_change = [this](const client::Event& change) { count(change); },
                 .on_current = [this] { on_change_(); },
                 .on_stale = [this] { start_again(); },
                 .on_error =
                     [this](const Error& error) {
                       error_ = error;
                       on_change_();
                     },
                 .ends_at_refusal = true}) {}

bool Backlog::expect(const std::string& id) {
  if (open_.contains(id)) return false;
  return expected_.insert(id).second;
}

void Backlog::count(const client::Event& change) {
  const ParsedKey key = keys_.parse(change.kv.key);
  if (key.kind != ParsedKey::Kind::Task) return;
  const std::string id(key.id);
  expected_.erase(id);
  open_.erase(id);
  if (change.type == client::EventType::Delete) return;
  const Result<Record> record = decode_record(change.kv.value);
  if (record && !has_ended(record->state)) open_.insert(id);
}

void Backlog::start_again() {
  open_.clear();
  expected_.clear();
  follower_.restart();
}

}  // namespace witan::tasks
