#include "services/inventory/recipe_state.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

#include <absl/container/flat_hash_map.h>
#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/wire/json.h"
#include "services/inventory/recipe_keys.h"

namespace witan::inventory {
namespace {

// Every record is an object of JSON with the number of its format.
bool has_format(const wire::JsonDocument& document, uint32_t newest = 1) {
  const auto format = document.root()["format"].number<uint32_t>();
  return format >= 1 && format <= newest;
}

// The field "state" of a task or a replica; empty if the record is unreadable. There can be a million such records, so
// the parser runs only for a record that does not begin as the library writes it.
std::string state_in(std::string_view value) {
  constexpr std::string_view kUsualStart = R"({"format":1,"state":")";
  if (value.starts_with(kUsualStart) && value.ends_with('}')) {
    const std::string_view rest = value.substr(kUsualStart.size());
    const std::string_view state = rest.substr(0, rest.find('"'));
    if (!state.contains('\\')) return std::string(state);
  }
  const wire::JsonDocument document(value);
  return has_format(document) ? document.root()["state"].text() : "";
}

// Adds "3 failed tasks" or "1 partition without a primary", unless the count is 0.
void add_problem(Summary& summary, uint64_t count, std::string_view noun, std::string_view end = {}) {
  if (count > 0) summary.problems.push_back(fmt::format("{} {}{}{}", count, noun, count == 1 ? "" : "s", end));
}

class QueueState final : public RecipeState {
 public:
  void add(const RecipeKey& key, const StoredRecord& record) override {
    if (key.folder == queue::kTasks) {
      const auto* const state = std::ranges::find(kTaskStates, state_in(record.value));
      if (state != kTaskStates.end()) ++tasks_[state - kTaskStates.begin()];
      return;
    }
    constexpr uint32_t kNewestSchedule = 2;
    const wire::JsonDocument document(record.value);
    if (key.folder == queue::kWorkers && record.has_lease && has_format(document)) ++workers_;
    if (key.folder == queue::kSchedules && has_format(document, kNewestSchedule)) {
      ++schedules_;
      if (!document.root()["error"].text().empty()) ++failing_schedules_;
    }
  }

  Summary summary() const override {
    Summary summary{.figures = {{"workers", workers_}}};
    for (size_t i = 0; i < tasks_.size(); ++i) summary.figures.push_back({kTaskStates[i], tasks_[i]});
    summary.figures.push_back({"schedules", schedules_});
    add_problem(summary, summary.figure("failed"), "failed task");
    // One of the workers leads the queue. Without a worker, no schedule ticks, and a lost attempt stays "running".
    if (workers_ == 0) {
      add_problem(summary, summary.figure("waiting") + summary.figure("running"), "task", " without a worker");
      add_problem(summary, schedules_, "schedule", " without a worker");
    }
    add_problem(summary, failing_schedules_, "failing schedule");
    return summary;
  }

 private:
  static constexpr std::array<std::string_view, 5> kTaskStates = {"waiting", "running", "done", "failed", "cancelled"};

  std::array<uint64_t, kTaskStates.size()> tasks_{};  // by state
  uint64_t workers_ = 0;
  uint64_t schedules_ = 0;
  uint64_t failing_schedules_ = 0;
};

// Counts what a router sees: the replicas that live participants report, against those that the definition asks for.
class PlacementState final : public RecipeState {
 public:
  void add(const RecipeKey& key, const StoredRecord& record) override {
    if (key.folder == placement::kDefinition) return read_definition(record.value);
    const std::string id(key.rest.substr(0, key.rest.find('/')));
    if (key.folder == placement::kLive) {
      // Two processes may register the same id. The older registration counts.
      int64_t& oldest = registrations_.try_emplace(id, record.create_revision).first->second;
      oldest = std::min(oldest, record.create_revision);
    } else if (const std::optional<uint32_t> partition = partition_of_report(id, key.rest)) {
      add_replica(*partition, state_in(record.value));
    }
  }

  Summary summary() const override {
    const uint64_t wanted = uint64_t{partitions_} * replicas_;
    CHECK(available_ <= partitions_ && serving_ <= wanted, "more replicas were counted than the definition has");
    Summary summary{.figures = {{"participants", registrations_.size()},
                                {"partitions", partitions_},
                                {"unavailable", partitions_ - available_},
                                {"serving", serving_},
                                {"missing", wanted - serving_},
                                {"failed", failed_}}};
    // Without a participant, an unreadable definition is more likely the key of another application.
    if (partitions_ == 0 && !registrations_.empty()) summary.problems.emplace_back("the definition is unreadable");
    add_problem(summary, partitions_ - available_, "partition",
                has_primaries_ ? " without a primary" : " without a replica");
    add_problem(summary, failed_, "failed replica");
    add_problem(summary, wanted - serving_, "missing replica");
    return summary;
  }

 private:
  struct Partition {
    uint8_t serving = 0;  // <= replicas_
    bool is_available = false;
  };

  // A definition lists its states in this order: those with a bound, such as "primary"; the state of the other
  // replicas, such as "replica"; states that a replica only passes through; and "offline". The first two kinds serve.
  void read_definition(std::string_view value) {
    constexpr uint32_t kNewestDefinition = 3;
    constexpr size_t kMostStates = 16;  // the recipe's limit
    const wire::JsonDocument document(value);
    const wire::Json root = document.root();
    const std::vector<wire::Json> states = root["states"].items();
    if (!has_format(document, kNewestDefinition) || states.size() < 2 || states.size() > kMostStates) return;
    partitions_ = root["partitions"].number<uint32_t>();
    replicas_ = root["replicas"].number<uint8_t>(1);
    for (size_t i = 0; i + 1 < states.size(); ++i) {
      serving_states_.push_back(states[i]["name"].text());
      if (states[i]["bound"].number<uint32_t>() == 0) break;
      has_primaries_ = true;
    }
  }

  // `path` is <id>/<create revision of the registration>/<partition>. The report of another registration is outdated.
  std::optional<uint32_t> partition_of_report(const std::string& id, std::string_view path) const {
    const auto registration = registrations_.find(id);
    if (registration == registrations_.end()) return std::nullopt;
    const std::string folder = fmt::format("{}/{}/", id, registration->second);
    if (!path.starts_with(folder)) return std::nullopt;
    uint32_t partition = 0;
    std::from_chars(path.data() + folder.size(), path.data() + path.size(), partition);
    if (partition >= partitions_ || path.substr(folder.size()) != std::to_string(partition)) return std::nullopt;
    return partition;
  }

  void add_replica(uint32_t number, const std::string& state) {
    if (state == "error") ++failed_;
    if (std::ranges::count(serving_states_, state) == 0) return;
    Partition& partition = served_[number];
    // A partition has an extra replica during a move, which must not hide a missing replica of another partition.
    if (partition.serving < replicas_) {
      ++partition.serving;
      ++serving_;
    }
    if (state == serving_states_.front() && !partition.is_available) {
      partition.is_available = true;
      ++available_;
    }
  }

  uint32_t partitions_ = 0;  // 0: the definition is unreadable
  uint8_t replicas_ = 0;     // of each partition
  bool has_primaries_ = false;
  std::vector<std::string> serving_states_;
  absl::flat_hash_map<std::string, int64_t> registrations_;  // participant -> create revision
  absl::flat_hash_map<uint32_t, Partition> served_;
  uint64_t available_ = 0;  // partitions with a replica in the first state
  uint64_t serving_ = 0;
  uint64_t failed_ = 0;
};

class ConfigurationState final : public RecipeState {
 public:
  void add(const RecipeKey& key, const StoredRecord& record) override {
    const wire::JsonDocument document(record.value);
    const wire::Json root = document.root();
    if (!has_format(document)) return;
    if (key.folder == configuration::kHistory) {
      const std::vector<wire::Json> newest_first = root["versions"].items();
      if (!newest_first.empty()) active_ = version_in(newest_first.front());
      return;
    }
    // An offer or a report without a lease belongs to no running program.
    if (!record.has_lease || root["left"].flag()) return;
    if (key.folder == configuration::kOffer) {
      offered_ = version_in(root);
      return;
    }
    ++followers_;
    const Version used = version_in(root["uses"]);
    const bool is_canary = used == offered_;
    const bool has_failed = root["problem"] && version_in(root["problem"]) == active_;
    if ((used != active_ && !is_canary) || has_failed) ++behind_;
  }

  Summary summary() const override {
    Summary summary{.figures = {{"version", active_.first}, {"followers", followers_}, {"behind", behind_}}};
    add_problem(summary, behind_, "follower", " without the active version");
    return summary;
  }

 private:
  // The number and the checksum, because numbers repeat after a restore.
  using Version = std::pair<uint64_t, uint32_t>;

  static Version version_in(const wire::Json& json) {
    return {json["version"].number<uint64_t>(), json["crc32c"].number<uint32_t>()};
  }

  Version active_;  // zeros before the first push, as in the report of a follower that uses its fallback
  std::optional<Version> offered_;
  uint64_t followers_ = 0;
  uint64_t behind_ = 0;
};

}  // namespace

uint64_t Summary::figure(std::string_view name) const {
  const auto found = std::ranges::find(figures, name, &Figure::name);
  CHECK(found != figures.end(), "there is no figure {}", name);
  return found->value;
}

std::unique_ptr<RecipeState> RecipeState::make(RecipeKind kind) {
  if (kind == RecipeKind::Queue) return std::make_unique<QueueState>();
  if (kind == RecipeKind::Placement) return std::make_unique<PlacementState>();
  return std::make_unique<ConfigurationState>();
}

bool RecipeState::proves_existence(const RecipeKey& key) {
  return key.kind != RecipeKind::Placement || key.folder == placement::kDefinition;
}

}  // namespace witan::inventory
