#include "recipes/mirror/cautions.h"

#include <cstddef>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "recipes/mirror/checkpoint.h"
#include "recipes/mirror/clusters.h"
#include "services/inventory/recipe_keys.h"

namespace witan::mirror {
namespace {

constexpr size_t kMostNamedPlaces = 20;

// ZooKeeper appends ten digits. The leading zero tells them from a Unix time.
bool ends_with_sequence(std::string_view key) {
  constexpr size_t kDigits = 10;
  if (key.size() < kDigits) return false;
  const std::string_view digits = key.substr(key.size() - kDigits);
  return digits.starts_with('0') && digits.find_first_not_of("0123456789") == std::string_view::npos;
}

void name_place(std::set<std::string>& places, std::string_view place) {
  std::string quoted = quoted_key(place);
  if (places.contains(quoted)) return;
  places.insert(places.size() < kMostNamedPlaces ? std::move(quoted) : "and others");
}

}  // namespace

void Cautions::add_key(std::string_view key) {
  namespace queue = inventory::queue;
  has_consul_entries_ |= key.starts_with(kDefaultConsulRoot);
  // The pins of a queue sort before its tasks.
  if (const size_t at = key.find(queue::kPins); at != std::string_view::npos) pinning_queue_ = key.substr(0, at);
  const bool is_task_of_that_queue = !pinning_queue_.empty() && key.starts_with(pinning_queue_) &&
                                     key.substr(pinning_queue_.size()).starts_with(queue::kTasks);
  if (is_task_of_that_queue) name_place(queues_with_dependencies_, pinning_queue_);

  const std::string_view folder = key.substr(0, key.rfind('/') + 1);
  const bool is_configuration = folder.ends_with(inventory::configuration::kVersions);
  if (key.starts_with('/') && ends_with_sequence(key) && !is_configuration) name_place(sequence_parents_, folder);
}

// The revisions of the destination cannot tell the order, because a promotion writes the checkpoint again.
void Cautions::add_overlapping(const Copies& copies) {
  const Checkpoint own = decode_checkpoint(copies.own.stored.value).value_or(Checkpoint());
  for (const CopyRecords& other : copies.overlapping) {
    if (other.stored.mod_revision == 0 || other.promoted_at() != 0) continue;
    const Result<Checkpoint> last = decode_checkpoint(other.stored.value);
    const bool is_earlier = last && last->cluster == own.cluster && !last->is_ahead_of(own.revision);
    if (!is_earlier) name_place(later_copies_, other.prefix);
  }
}

std::vector<std::string> Cautions::sentences() const {
  std::vector<std::string> out;
  if (!later_copies_.empty()) {
    out.push_back(
        fmt::format("a mirror of {} may have written here later, and its copies of leased keys stay: "
                    "promote that prefix, too",
                    fmt::join(later_copies_, ", ")));
  }
  if (!queues_with_dependencies_.empty()) {
    out.push_back(
        fmt::format("tasks with dependencies may fail in {}, because the copy can lack their order: submit the failed "
                    "ones again under new ids",
                    fmt::join(queues_with_dependencies_, ", ")));
  }
  if (!sequence_parents_.empty()) {
    out.push_back(
        fmt::format("new sequential znodes below {} may sort before the copied ones, or fail with NodeExists: consume "
                    "or move the copied ones first",
                    fmt::join(sequence_parents_, ", ")));
  }
  if (has_consul_entries_) {
    out.emplace_back(
        "Consul's entries have lost their flags and sessions, so those that a session held are not deleted: delete "
        "them, such as .lock and Patroni's leader");
  }
  return out;
}

}  // namespace witan::mirror
