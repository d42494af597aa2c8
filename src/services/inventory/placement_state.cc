// The RecipeState of a placement.
#include <algorithm>
#include <charconv>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <absl/container/flat_hash_map.h>
#include <fmt/format.h>

#include "foundation/base/check.h"
#include "services/inventory/reading.h"
#include "services/inventory/recipe_keys.h"

namespace witan::inventory {
namespace {

std::optional<uint32_t> partition_number(std::string_view text) {
  uint32_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return text == std::to_string(number) ? std::optional(number) : std::nullopt;
}

// Counts what a router sees: the replicas that live participants report, against those that the definition asks for.
// The records of the controller and of the holders add the problems that a router does not see.
class PlacementState final : public RecipeState {
 public:
  void add(const RecipeKey& key, const StoredRecord& record) override {
    if (key.folder == placement::kControllers) return add_controller(record);
    if (key.folder == placement::kHolders) return add_holders(key.rest, record.value);
    if (key.folder == placement::kDefinition) return read_definition(record.value);
    const std::string id(key.rest.substr(0, key.rest.find('/')));
    if (key.folder == placement::kLive) return add_registration(id, record);
    if (const std::optional<uint32_t> partition = partition_of_report(id, key.rest)) {
      add_replica(*partition, id, state_in(record.value));
    }
  }

  Summary summary(Sight sight) const override {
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
    if (partitions_ == 0) return summary;
    if (compares_versions_) add_problem(summary, without_versions_, "participant", " without a reader of versions");
    if (sight == Sight::StateFolder) {
      summary.problems.emplace_back("the controller and the data are not checked (you may not read control/)");
    } else {
      add_controller_problem(summary);
      add_data_problems(summary);
    }
    return summary;
  }

 private:
  struct Partition {
    uint8_t serving = 0;  // <= replicas_
    bool is_available = false;
    uint32_t online_holders = 0;
  };
  struct Registration {
    int64_t created = 0;
    std::string storage;
  };
  struct Holder {
    std::string id;
    std::string storage;  // empty: any
  };

  // The candidate with the oldest key leads.
  void add_controller(const StoredRecord& record) {
    if (controller_created_ && *controller_created_ < record.create_revision) return;
    controller_created_ = record.create_revision;
    const wire::JsonDocument document(record.value);
    controller_problem_ = {};
    if (!record.has_lease) {
      controller_problem_ = "the key of the controller has no lease";
    } else if (!has_format(document)) {
      controller_problem_ = "the record of the controller is unreadable";
    } else if (!document.root()["problem"].is_blank()) {
      controller_problem_ = "the controller reports an error";
    } else if (document.root()["lacks_capacity"].flag()) {
      controller_problem_ = "the participants lack the capacity for all replicas";
    }
  }

  void add_holders(std::string_view name, std::string_view value) {
    const std::optional<uint32_t> partition = partition_number(name);
    if (!partition) return;
    const wire::JsonDocument document(value);
    const wire::Json root = document.root();
    if (!has_format(document)) {
      ++unreadable_holders_;
      return;
    }
    for (const wire::Json& holder : root["holders"].items()) {
      holders_[*partition].push_back({holder["id"].text(), holder["storage"].text()});
    }
    const std::vector<wire::Json> skipped = root["versions"]["skipped"].items();
    if (std::ranges::any_of(skipped, [](const wire::Json& each) { return static_cast<bool>(each["newer"]); })) {
      ++diverged_;
    } else if (!skipped.empty()) {
      ++skipping_;
    }
  }

  // Two processes may register the same id. The older registration counts.
  void add_registration(const std::string& id, const StoredRecord& record) {
    const wire::JsonDocument document(record.value);
    const wire::Json root = document.root();
    if (!root["reports_versions"].flag()) ++without_versions_;
    needs_controller_ = needs_controller_ || !root["leaving"].flag();
    const auto known = registrations_.find(id);
    if (known != registrations_.end() && known->second.created < record.create_revision) return;
    registrations_[id] = {record.create_revision, root["storage"].text()};
  }

  void add_controller_problem(Summary& summary) const {
    if (!controller_problem_.empty()) summary.problems.emplace_back(controller_problem_);
    if (!controller_created_ && needs_controller_) summary.problems.emplace_back("no controller");
  }

  // Only a strict placement promises anything about its data.
  void add_data_problems(Summary& summary) const {
    if (min_holders_ == 0) return;
    add_problem(summary, diverged_, "partition", " stopped by diverged data");
    add_problem(summary, skipping_, "partition", " that may lack acknowledged writes");
    add_problem(summary, unreadable_holders_, "partition", " with an unreadable record of holders");
    add_problem(summary, holders_.size() - writable_, "partition", " with too few online holders to take writes");
    summary.partitions_at_risk = diverged_ + skipping_ + unreadable_holders_;
  }

  void count_holder(uint32_t number, const std::string& id, Partition& partition) {
    const auto holders = holders_.find(number);
    if (holders == holders_.end()) return;
    const auto is_running = [&](const Holder& each) {
      return each.id == id && (each.storage.empty() || each.storage == registrations_.at(id).storage);
    };
    if (std::ranges::none_of(holders->second, is_running)) return;
    ++partition.online_holders;
    if (partition.online_holders == min_holders_) ++writable_;
  }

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
    constexpr uint32_t kStrictDefinition = 2;
    const bool is_strict = root["format"].number<uint32_t>() == kStrictDefinition || root["strict"].flag();
    if (is_strict) min_holders_ = root["min_holders"].number<uint32_t>(1);
    compares_versions_ = root["compares_versions"].flag();
    if (!is_strict) holders_.clear();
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
    const std::string folder = fmt::format("{}/{}/", id, registration->second.created);
    if (!path.starts_with(folder)) return std::nullopt;
    const std::optional<uint32_t> partition = partition_number(path.substr(folder.size()));
    return partition && *partition < partitions_ ? partition : std::nullopt;
  }

  void add_replica(uint32_t number, const std::string& id, const std::string& state) {
    if (state == "error") ++failed_;
    if (std::ranges::count(serving_states_, state) == 0) return;
    Partition& partition = served_[number];
    count_holder(number, id, partition);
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
  absl::flat_hash_map<std::string, Registration> registrations_;  // by participant
  absl::flat_hash_map<uint32_t, Partition> served_;
  uint64_t available_ = 0;  // partitions with a replica in the first state
  uint64_t serving_ = 0;
  uint64_t failed_ = 0;

  std::optional<int64_t> controller_created_;
  std::string_view controller_problem_;  // a constant
  bool needs_controller_ = false;

  uint32_t min_holders_ = 0;  // 0: the placement is not strict
  bool compares_versions_ = false;
  absl::flat_hash_map<uint32_t, std::vector<Holder>> holders_;  // of the partitions that have data
  uint64_t writable_ = 0;                                       // <= holders_.size()
  uint64_t diverged_ = 0;
  uint64_t skipping_ = 0;
  uint64_t unreadable_holders_ = 0;
  uint64_t without_versions_ = 0;  // registrations
};

}  // namespace

std::unique_ptr<RecipeState> make_placement_state() { return std::make_unique<PlacementState>(); }

}  // namespace witan::inventory
