// TxnRun: executes transactions in three steps. Evaluates the compares, checks the selected operations, then applies
// them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/store/batch_writer.h"
#include "core/store/late_ranges.h"
#include "core/store/state.h"

namespace witan::store {

// Evaluates one compare in slices, on the state at one revision.
class CompareWalk {
 public:
  // `compare` must outlive the walk.
  CompareWalk(const State& state, const Compare& compare, Revision at) : state_(state), compare_(compare), at_(at) {}
  // Subtracts 1 from `left` for each key. Returns nullopt if `left` was not sufficient.
  std::optional<bool> step(size_t& left);

 private:
  const State& state_;
  const Compare& compare_;
  const Revision at_;
  bool any_ = false;                   // the range contains a key
  std::optional<std::string> resume_;  // the next step starts at this key
};

// The reads of one command, which only its reply needs.
struct TxnReads {
  bool wanted = false;
  size_t keys_left = SIZE_MAX;  // to examine during apply
  Pins& pins;
  std::shared_ptr<LateRanges> late{};
};

// Executes one transaction, including nested ones. The compares of all depths are evaluated on the state before the
// transaction, so the selected branches are known before an operation runs. check() finds all possible failures on
// these branches, so run() cannot fail.
class TxnRun {
 public:
  TxnRun(const State& state, const Txn& txn);
  // Uses results of compares that were evaluated before; see succeeded_.
  TxnRun(const State& state, const Txn& txn, std::vector<bool> succeeded);

  // Reason None if the selected branches can run.
  Failure check() const;
  // PrefixIsFull if the selected branches would exceed the quota of a prefix.
  Failure check_quotas() const;
  // Applies the transaction.
  TxnResult run(BatchWriter& writer, TxnReads& reads) const;

 private:
  struct At {
    size_t txn = 0;          // index of the next transaction, depth first
    uint32_t operation = 0;  // number of operations visited
    size_t range = 0;        // number of ranges visited
  };
  void evaluate(const Txn& txn);
  template <class Check>
  Failure check_each(const Txn& txn, At& at, Check&& check) const;
  TxnResult run_branch(const Txn& txn, At& at, BatchWriter& writer, TxnReads& reads) const;
  OperationResult run_one(const Operation& operation, At& at, BatchWriter& writer, TxnReads& reads) const;
  // Returns an empty result for a range that is not wanted, or that is left to `reads.late`.
  RangeResult read(const Range& range, const At& at, const BatchWriter& writer, TxnReads& reads) const;
  // Whether a selected operation from the number `first` on changes keys of `range`.
  bool writes_to(const KeyRangeView& range, uint32_t first) const;

  const State& state_;
  const Txn& txn_;
  // Whether the compares of each transaction on the selected branches hold, depth first.
  std::vector<bool> succeeded_;
  size_t operations_ = 0;  // on the branches that evaluate() has selected
};

// Whether any branch contains a put: such transactions are rejected under a NOSPACE alarm.
bool has_put(const Txn& txn);
// Returns the failure of a put on the current state.
Failure check_put(const State& state, const Put& put);
// Checks only that the lease of a put exists. As in etcd, a single put checks its lease first, a put in a transaction
// last.
Failure check_lease(const State& state, const Put& put);

}  // namespace witan::store
