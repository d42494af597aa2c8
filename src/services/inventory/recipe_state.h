// RecipeState: the figures and problems of one queue, placement or configuration, counted from its keys. The console,
// its metrics and `witan list` all use this class, so that they agree.
//
// The server runs no code of the recipes. So this class reads the few fields that it needs from the stored records
// (docs/internals/formats/). As the recipes do, it skips a record that it cannot read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "services/inventory/cluster_facts.h"
#include "services/inventory/key_forms.h"

namespace witan::inventory {

struct StoredRecord {
  std::string_view value;
  int64_t create_revision = 0;
  bool has_lease = false;
  WallTime written{};  // the stamp of the last write (core C4); 0: unknown, as on etcd or for an imported key

  // Also returns 0 for a stamp far in the future, which would hide a stall after the clocks were set back.
  WallTime written_by(WallTime now) const;
};

enum class StallReason : uint8_t { NoWorker, NoTag, Stuck, Busy, Quota, Leader, Unknown };
// The names in JSON and in metrics.
inline constexpr std::string_view kStallReasons[] = {"no_worker", "no_tag", "stuck",  "busy",
                                                     "quota",     "leader", "unknown"};
inline std::string_view name_of(StallReason reason) { return kStallReasons[static_cast<size_t>(reason)]; }

// The due tasks of a queue that do not start for one reason.
struct Stall {
  StallReason reason = StallReason::Unknown;
  uint64_t tasks = 0;
  int64_t age_s = 0;                // for which the oldest task has been due; 0: unknown
  std::vector<std::string> tags{};  // of one of the tasks
};

// The keys of a recipe that the reader of a summary may read.
enum class Sight : uint8_t { All, StateFolder };

struct Figure {
  std::string_view name;  // a constant, which is the field in JSON and the column of a table
  uint64_t value = 0;
};

struct Summary {
  std::vector<Figure> figures;          // the same names in the same order for all recipes of a kind
  std::vector<std::string> problems{};  // for people: "2 failed tasks". Texts of clients are made printable
  std::vector<Stall> stalls{};
  uint64_t stopped_schedules = 0;
  uint64_t partitions_at_risk = 0;  // may have lost acknowledged writes

  std::string stalls_json() const;
  // Requires that the figure exists.
  uint64_t figure(std::string_view name) const;
};

class RecipeState {
 public:
  static std::unique_ptr<RecipeState> make(RecipeKind kind, std::string_view name, const ClusterFacts& cluster);
  // False for the keys that the participants of a deleted placement leave behind.
  static bool proves_existence(const RecipeKey& key);

  virtual ~RecipeState() = default;

  // The keys of a recipe must be added in byte order. That order puts each record before the records that refer to it.
  // The memory grows with the added keys only, and never with a number in a record.
  virtual void add(const RecipeKey& key, const StoredRecord& record) = 0;
  // The time does not grow with the number of keys.
  virtual Summary summary(Sight sight) const = 0;
};

}  // namespace witan::inventory
