// ModelLog: a log as a plain vector, with which tests compare the real one.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "core/raft/types.h"
#include "core/wal/format.h"

namespace witan::wal {

struct ModelLog {
  raft::HardState hard_state;
  raft::Index first{1};
  std::vector<raft::Entry> entries;  // from `first` on

  raft::Index last() const { return first + entries.size() - 1; }
  void apply(const Batch& batch);
  void compact(raft::Index index);
  // Returns the entries from `index` on.
  std::vector<raft::Entry> since(raft::Index index) const;
};

raft::Entry make_entry(uint64_t term, uint64_t index, std::string_view data);

}  // namespace witan::wal
