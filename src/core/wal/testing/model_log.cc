#include "core/wal/testing/model_log.h"

#include <algorithm>

namespace witan::wal {

void ModelLog::apply(const Batch& batch) {
  if (batch.hard_state) hard_state = *batch.hard_state;
  if (batch.restart_after) {
    entries.clear();
    first = *batch.restart_after + 1;
  }
  if (batch.cut_from) {
    while (!entries.empty() && last() >= *batch.cut_from) entries.pop_back();
    if (entries.empty()) first = std::min(first, *batch.cut_from);
  }
  entries.insert(entries.end(), batch.entries.begin(), batch.entries.end());
}

void ModelLog::compact(raft::Index index) {
  if (index > last()) {
    entries.clear();
    first = index + 1;
  }
  while (first <= index) {
    entries.erase(entries.begin());
    ++first;
  }
}

std::vector<raft::Entry> ModelLog::since(raft::Index index) const {
  std::vector<raft::Entry> out;
  if (last() < index) return out;
  for (const raft::Entry& entry : entries) {
    if (entry.index >= index) out.push_back(entry);
  }
  return out;
}

raft::Entry make_entry(uint64_t term, uint64_t index, std::string_view data) {
  return {.term = raft::Term(term), .index = raft::Index(index), .kind = raft::EntryKind::Command, .data = Blob(data)};
}

}  // namespace witan::wal
