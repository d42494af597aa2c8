#include "recipes/mirror/verify/writes.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "foundation/base/printable.h"

namespace witan::verify {

std::vector<Violation> check_writes(const Truth& truth, const WriteHistory& history) {
  Findings findings;
  std::map<std::string, std::string> of_applications;  // the keys whose present value an application has written
  std::set<std::string> copied;                        // the values that mirrors have written
  const auto is_set_aside = [&](const std::string& key, const std::string& value, int64_t revision) {
    const std::string records = history.conflicts + key + '@';
    return std::ranges::any_of(truth.range(records, end_of_prefix(records), revision),
                               [&](const KeyVersion& record) { return record.version.value == value; });
  };
  for (int64_t revision = 2; revision <= truth.revision(); ++revision) {
    const bool by_mirror = history.mirror_revisions.contains(revision);
    for (const Change& change : truth.changes(revision)) {
      if (!change.key.starts_with(history.sides[0]) && !change.key.starts_with(history.sides[1])) continue;
      const auto replaced = of_applications.extract(change.key);
      if (change.after && by_mirror) copied.insert(change.after->value);
      if (change.after && !by_mirror) of_applications[change.key] = change.after->value;
      if (!by_mirror || replaced.empty() || copied.contains(replaced.mapped())) continue;
      if (is_set_aside(change.key, replaced.mapped(), revision)) continue;
      findings.add("kept", fmt::format("a mirror has destroyed the value {}", printable(replaced.mapped())),
                   {fmt::format("revision {} changes {}", revision, printable(change.key))});
    }
  }
  return findings.take();
}

}  // namespace witan::verify
