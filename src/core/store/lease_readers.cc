// LeaseReader, LeaseKeyReader: list leases and their keys in slices (core P4a).
#include <algorithm>
#include <utility>

#include "core/store/state.h"
#include "core/store/store.h"

namespace witan::store {

struct LeaseReader::Progress {
  LeaseTable::Rows::Walk walk;
  LeaseKind kind;
  std::vector<LeaseId> found;
};

LeaseReader::LeaseReader(std::unique_ptr<Progress> progress) : progress_(std::move(progress)) {}
LeaseReader::LeaseReader(LeaseReader&&) noexcept = default;
LeaseReader& LeaseReader::operator=(LeaseReader&&) noexcept = default;
LeaseReader::~LeaseReader() = default;

bool LeaseReader::step(size_t budget) {
  for (size_t i = 0; i < std::max<size_t>(budget, 1); ++i) {
    const auto lease = progress_->walk.next();
    if (!lease) return true;
    if (lease->second.kind == progress_->kind && !lease->second.ending) progress_->found.push_back(lease->first);
  }
  return false;
}

std::vector<LeaseId> LeaseReader::finish() { return std::move(progress_->found); }

struct LeaseKeyReader::Progress {
  LeaseTable::KeyWalk walk;
  std::vector<Blob> found;
};

LeaseKeyReader::LeaseKeyReader(std::unique_ptr<Progress> progress) : progress_(std::move(progress)) {}
LeaseKeyReader::LeaseKeyReader(LeaseKeyReader&&) noexcept = default;
LeaseKeyReader& LeaseKeyReader::operator=(LeaseKeyReader&&) noexcept = default;
LeaseKeyReader::~LeaseKeyReader() = default;

bool LeaseKeyReader::step(size_t budget) {
  const size_t limit = std::max<size_t>(budget, 1);
  std::vector<Blob> some = progress_->walk.next(limit);
  std::ranges::move(some, std::back_inserter(progress_->found));
  return some.size() < limit;
}

std::vector<Blob> LeaseKeyReader::finish() { return std::move(progress_->found); }

LeaseReader Store::start_leases(LeaseKind kind) const {
  return LeaseReader(std::unique_ptr<LeaseReader::Progress>(
      new LeaseReader::Progress{LeaseTable::Rows::Walk(state_->leases.rows()), kind, {}}));
}

LeaseKeyReader Store::start_lease_keys(LeaseId id) const {
  const LeaseId read = is_ending(id) ? LeaseId(0) : id;  // an ending lease shows no keys (core L4c)
  return LeaseKeyReader(std::unique_ptr<LeaseKeyReader::Progress>(
      new LeaseKeyReader::Progress{LeaseTable::KeyWalk(state_->leases, read), {}}));
}

}  // namespace witan::store
