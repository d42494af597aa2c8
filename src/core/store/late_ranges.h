// LateRanges: the long ranges of a transaction that has written, which are read in slices after apply (core P4a).
#pragma once

#include <cstddef>
#include <map>
#include <memory>

#include "core/store/command.h"

namespace witan::store {

struct Scan;

// Each range shows the state at its place in the transaction, and pins that revision. Threads and lifetime: store.h.
class LateRanges {
 public:
  LateRanges();
  ~LateRanges();

  // `number` counts the ranges of the selected branches, depth first.
  void add(size_t number, std::unique_ptr<Scan> scan);
  // Examines up to `budget` more keys. Returns true when all ranges are read.
  bool step(size_t budget);
  // Puts the results into the reply of the transaction. Requires that step() has returned true.
  void fill(Reply& reply);

 private:
  // `number` is that of the next range.
  void fill_branch(TxnResult& branch, size_t& number);

  std::map<size_t, std::unique_ptr<Scan>> scans_;  // by number
  size_t next_ = 0;                                // the scans with lower numbers are done
};

}  // namespace witan::store
