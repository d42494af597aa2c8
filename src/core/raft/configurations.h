// Configurations: the configurations in the log, from the newest committed one on. The newest one is in force, whether
// it is committed or not; if the log is cut, the one before is in force again (thesis 4.1, core M2).
#pragma once

#include <utility>
#include <vector>

#include "core/raft/types.h"

namespace witan::raft {

class Configurations {
 public:
  // `configuration` is committed.
  Configurations(Index index, Configuration configuration) { restart(index, std::move(configuration)); }

  const Configuration& newest() const { return all_.back().configuration; }
  Index newest_index() const { return all_.back().index; }
  const Configuration& committed() const { return all_.front().configuration; }
  // True if the member is a voter in one of the configurations.
  bool has_voter(MemberId id) const;

  // Requires: index > newest_index().
  void append(Index index, Configuration configuration);
  // Drops the configurations at and after `from`. Returns whether there were any. Requires: the committed one is
  // earlier.
  bool cut(Index from);
  // Drops the configurations that a newer committed one has replaced.
  void commit_to(Index commit);

  // A snapshot with this configuration replaces the log up to `index`; later configurations stay.
  void skip_to(Index index, Configuration configuration);
  // A snapshot with this configuration replaces the whole log.
  void restart(Index index, Configuration configuration);

 private:
  struct Appended {
    Index index;
    Configuration configuration;
  };
  std::vector<Appended> all_;  // never empty; sorted by index; only the first one is committed
};

}  // namespace witan::raft
