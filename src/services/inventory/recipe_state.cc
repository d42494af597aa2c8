#include "services/inventory/recipe_state.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/wire/json.h"
#include "services/inventory/reading.h"
#include "services/inventory/recipe_keys.h"

namespace witan::inventory {
namespace {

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

  Summary summary(Sight /*sight*/) const override {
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

WallTime StoredRecord::written_by(WallTime now) const {
  constexpr int64_t kLongestScan_ms = 300'000;
  return written.ms < 0 || written.ms > now.ms + kLongestScan_ms ? WallTime() : written;
}

std::string Summary::stalls_json() const {
  wire::JsonWriter out;
  out.open('[');
  for (const Stall& stall : stalls) {
    out.open('{').field("reason", name_of(stall.reason)).field("tasks", stall.tasks);
    out.optional("age_s", stall.age_s).close('}');
  }
  return out.close(']').take();
}

uint64_t Summary::figure(std::string_view name) const {
  const auto found = std::ranges::find(figures, name, &Figure::name);
  CHECK(found != figures.end(), "there is no figure {}", name);
  return found->value;
}

std::unique_ptr<RecipeState> RecipeState::make(RecipeKind kind, std::string_view name, const ClusterFacts& cluster) {
  if (kind == RecipeKind::Queue) return make_queue_state(cluster.now, cluster.is_full_for(name));
  if (kind == RecipeKind::Placement) return make_placement_state();
  return std::make_unique<ConfigurationState>();
}

bool RecipeState::proves_existence(const RecipeKey& key) {
  return key.kind != RecipeKind::Placement || key.folder == placement::kDefinition;
}

}  // namespace witan::inventory
