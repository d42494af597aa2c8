// Feeds hostile keys and values to the parsers of a task queue and to its planner. Checks that accepted values survive
// encoding, and that the planner comes to rest and writes only readable values.
//
// Each line of the input is "<key below /q/state/> <value>"; a line without a value deletes the key.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "foundation/base/check.h"
#include "recipes/tasks/planner.h"
#include "recipes/tasks/records.h"
#include "recipes/tasks/task_line.h"

namespace witan::tasks {
namespace {

constexpr WallTime kNow{1'900'000'000'000};

// Knows the zones whose names start with E. Their clocks change by an hour every three days.
std::optional<Zone> find_zone(const std::string& name) {
  if (!name.starts_with('E')) return {};
  return [](WallTime time) -> milliseconds {
    return std::chrono::hours(milliseconds(time.ms) / std::chrono::days(3) % 2);
  };
}

void parse(std::string_view value) {
  if (const auto record = decode_record(value)) CHECK(decode_record(encode(*record)) == record);
  if (const auto worker = decode_worker(value)) CHECK(decode_worker(encode(*worker)) == worker);
  if (const auto schedule = decode_schedule(value)) CHECK(decode_schedule(encode(*schedule)) == schedule);
  if (const auto limit = decode_limit(value)) CHECK(decode_limit(encode_limit(*limit)) == limit);
  if (const auto task = parse_task_line(value, {})) CHECK(task->data.size() <= value.size());
  if (const auto timetable = Timetable::parse(value)) {
    const Zone zone = timetable->zone_name().empty() ? Zone() : *find_zone("E");
    CHECK(timetable->latest(kNow, zone) <= kNow && kNow < timetable->next(kNow, zone));
    CHECK(Timetable::parse(timetable->text()).value() == *timetable);
  }
}

// A store of keys with a planner that follows the store.
class Queue {
 public:
  void write(const std::string& key, std::string_view value, bool deleted) {
    const Revision created = deleted ? 0 : created_.try_emplace(key, revision_).first->second;
    if (deleted) created_.erase(key);
    const client::EventType type = deleted ? client::EventType::Delete : client::EventType::Put;
    planner_.apply({type, {key, created, revision_, 1, std::string(value)}, {}});
  }

  // Commits the steps of one round. Returns whether there were any.
  bool plan() {
    while (!planner_.settle({.steady = {}, .wall = kNow, .earliest = kNow, .is_confirmed = true}, 10)) {
    }
    Offer offer;
    std::vector<Step> steps = planner_.assign(3, Planner::Rule::Default, offer);
    for (Step& step : planner_.tick(3)) steps.push_back(std::move(step));
    for (Step& step : planner_.maintain(3, revision_++)) steps.push_back(std::move(step));
    for (const Step& step : steps) {
      for (const client::RequestOp& op : step.write.changes) commit(op);
    }
    ++revision_;
    return !steps.empty();
  }

  const Keys keys{"/q"};

 private:
  void commit(const client::RequestOp& op) {
    const auto* put = std::get_if<client::PutRequest>(&op.request);
    if (put == nullptr) return write(std::get<client::DeleteRangeRequest>(op.request).key, "", true);
    if (keys.parse(put->key).kind == ParsedKey::Kind::Task) CHECK(decode_record(put->value).has_value());
    write(put->key, put->value, false);
  }

  Planner planner_{keys, find_zone};
  std::map<std::string, Revision> created_;
  Revision revision_ = 1;
};

void run(std::string_view input) {
  Queue queue;
  size_t rounds = 10;
  while (!input.empty()) {
    const std::string_view line = input.substr(0, input.find('\n'));
    input.remove_prefix(std::min(line.size() + 1, input.size()));
    const size_t space = line.find(' ');
    const std::string_view value = space == std::string_view::npos ? "" : line.substr(space + 1);
    parse(value);
    queue.write(queue.keys.state().append(line.substr(0, space)), value, value.empty());
    queue.plan();
    rounds += 10;
  }
  for (; queue.plan(); --rounds) CHECK(rounds > 0, "the planner does not come to rest");
}

}  // namespace
}  // namespace witan::tasks

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::tasks::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
