#include "recipes/placement/ceilings.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace witan::placement {
namespace {

// Each step of the controller rewrites the record, so the list stays short. A witness keeps its ceiling beyond the
// recent ones, so that a primary in a crash loop cannot push the evidence out.
constexpr size_t kRecentCeilings = 8;
constexpr size_t kMostCeilings = kRecentCeilings + kMaxHolders;

}  // namespace

void CeilingRecord::add(Ceiling ceiling) {
  // A witness of an earlier ceiling has had no replica since, so the witness has no writes of this token.
  std::erase_if(ceiling.witnesses, [this](const Holder& each) { return is_witness(each); });
  list.push_back(std::move(ceiling));
  if (list.size() <= kRecentCeilings) return;
  const auto recent = list.end() - kRecentCeilings;
  list.erase(std::remove_if(list.begin(), recent, [](const Ceiling& each) { return each.witnesses.empty(); }), recent);
  if (list.size() > kMostCeilings) list.erase(list.begin());
}

void CeilingRecord::note_comparison(Revision revision, const Version& best) {
  compared = revision;
  // The newer disk of a primary can return before the partition has taken a write. Then nothing is lost.
  for (Ceiling& each : list) {
    if (each.covers(best.token)) each.version = std::max(each.version, best);
  }
}

std::optional<Version> CeilingRecord::exceeded_by(const Version& version) const {
  for (const Ceiling& each : list) {
    if (each.covers(version.token) && version > each.version) return each.version;
  }
  return {};
}

std::vector<Holder> CeilingRecord::witnesses() const {
  std::vector<Holder> all;
  for (const Ceiling& each : list) all.insert(all.end(), each.witnesses.begin(), each.witnesses.end());
  return all;
}

bool CeilingRecord::is_witness(const Holder& running) const {
  return std::ranges::any_of(witnesses(), [&](const Holder& each) { return has_same_storage(each, running); });
}

void CeilingRecord::forget_witness(const Holder& running) {
  for (Ceiling& ceiling : list) {
    std::erase_if(ceiling.witnesses, [&](const Holder& each) { return has_same_storage(each, running); });
  }
}

}  // namespace witan::placement
