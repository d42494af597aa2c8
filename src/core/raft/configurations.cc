#include "core/raft/configurations.h"

#include <algorithm>
#include <utility>

namespace witan::raft {

bool Configurations::has_voter(MemberId id) const {
  return std::ranges::any_of(all_, [id](const Appended& one) { return one.configuration.is_voter(id); });
}

void Configurations::append(Index index, Configuration configuration) {
  all_.push_back({index, std::move(configuration)});
}

bool Configurations::cut(Index from) {
  if (newest_index() < from) return false;
  while (newest_index() >= from) all_.pop_back();
  return true;
}

void Configurations::commit_to(Index commit) {
  while (all_.size() > 1 && all_[1].index <= commit) all_.erase(all_.begin());
}

void Configurations::skip_to(Index index, Configuration configuration) {
  std::erase_if(all_, [&](const Appended& one) { return one.index <= index; });
  all_.insert(all_.begin(), {index, std::move(configuration)});
}

void Configurations::restart(Index index, Configuration configuration) {
  all_.clear();
  append(index, std::move(configuration));
}

}  // namespace witan::raft
