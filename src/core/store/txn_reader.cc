// TxnReader: executes read-only transactions in slices.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "core/store/scan.h"
#include "core/store/state.h"
#include "core/store/store.h"
#include "core/store/txn.h"

namespace witan::store {

// Evaluates the compares of the selected branches, depth first. Then checks for failures. Then reads the ranges one
// after the other.
struct TxnReader::Progress {
  Progress(State& of, Txn asked) : state(of), txn(std::move(asked)), at(of.revision), pin(of.pins.hold(at)) {
    reply.revision = at;
    unevaluated.push_back(&txn);
    for (const Operation& operation : txn.success) {
      if (const auto* range = std::get_if<Range>(&operation.what); range != nullptr && range->with_acls) {
        acls.emplace_back(range, state.znode_rows.acls_in(range->range));
      }
    }
  }

  bool advance(size_t& left);
  bool evaluate(size_t& left);
  void gather(const Txn& from, size_t& next_txn);
  TxnResult result_of(const Txn& from, size_t& next_txn, size_t& range);

  State& state;
  const Txn txn;
  const Revision at;
  Pin pin;
  Reply reply;

  std::vector<const Txn*> unevaluated;  // a stack: the last transaction is evaluated next
  size_t compare = 0;                   // index of the next compare of that transaction
  std::optional<CompareWalk> comparing;
  std::vector<bool> succeeded;
  bool checked = false;

  std::vector<const Range*> ranges;
  std::optional<Scan> scan;
  std::vector<RangeResult> found;
  size_t found_bytes = 0;
  // ACLs have no versions, so they are read at the start.
  std::vector<std::pair<const Range*, decltype(RangeResult::acls)>> acls;
};

bool TxnReader::Progress::advance(size_t& left) {
  left = std::max<size_t>(left, 1);
  if (!evaluate(left)) return false;
  if (!std::exchange(checked, true)) {
    reply.failure = TxnRun(state, txn, succeeded).check();
    if (reply.failure) return true;
    size_t next_txn = 0;
    gather(txn, next_txn);
    // Ranges in the past need a pin at their revision.
    Revision oldest = at;
    for (const Range* range : ranges)
      oldest = range->revision > Revision(0) ? std::min(oldest, range->revision) : oldest;
    pin = state.pins.hold(oldest);
  }
  while (found.size() < ranges.size()) {
    const Range& range = *ranges[found.size()];
    if (!scan) scan.emplace(state, range, range.revision > Revision(0) ? range.revision : at, nullptr);
    if (!scan->advance(left)) return false;
    found_bytes += scan->size().collected;
    found.push_back(scan->finish());
    found.back().revision = at;
    for (auto& [asked, listed] : acls) {
      if (asked == &range) found.back().acls = std::move(listed);
    }
    scan.reset();
    if (left == 0 && found.size() < ranges.size()) return false;
  }
  size_t next_txn = 0;
  size_t range = 0;
  reply.result = result_of(txn, next_txn, range);
  return true;
}

bool TxnReader::Progress::evaluate(size_t& left) {
  while (!unevaluated.empty()) {
    const Txn& next = *unevaluated.back();
    bool success = true;
    for (; success && compare < next.compares.size(); ++compare) {
      if (!comparing) comparing.emplace(state, next.compares[compare], at);
      const std::optional<bool> holds = comparing->step(left);
      if (!holds) return false;
      success = *holds;
      comparing.reset();
    }
    compare = 0;
    succeeded.push_back(success);
    unevaluated.pop_back();
    const std::vector<Operation>& branch = success ? next.success : next.failure;
    for (auto operation = branch.rbegin(); operation != branch.rend(); ++operation) {
      if (const auto* nested = std::get_if<Txn>(&operation->what)) unevaluated.push_back(nested);
    }
  }
  return true;
}

void TxnReader::Progress::gather(const Txn& from, size_t& next_txn) {
  for (const Operation& operation : succeeded[next_txn++] ? from.success : from.failure) {
    if (const auto* nested = std::get_if<Txn>(&operation.what)) {
      gather(*nested, next_txn);
    } else {
      ranges.push_back(&std::get<Range>(operation.what));
    }
  }
}

TxnResult TxnReader::Progress::result_of(const Txn& from, size_t& next_txn, size_t& range) {
  TxnResult result;
  result.succeeded = succeeded[next_txn++];
  for (const Operation& operation : result.succeeded ? from.success : from.failure) {
    OperationResult& one = result.results.emplace_back();
    one.revision = at;
    if (const auto* nested = std::get_if<Txn>(&operation.what)) {
      one.what = result_of(*nested, next_txn, range);
    } else {
      one.what = std::move(found[range++]);
    }
  }
  return result;
}

TxnReader::TxnReader(std::unique_ptr<Progress> progress) : progress_(std::move(progress)) {}
TxnReader::TxnReader(TxnReader&&) noexcept = default;
TxnReader& TxnReader::operator=(TxnReader&&) noexcept = default;
TxnReader::~TxnReader() = default;

bool TxnReader::advance(size_t& left) { return progress_->advance(left); }
ReadSize TxnReader::size() const {
  const ReadSize last = progress_->scan ? progress_->scan->size() : ReadSize();
  return {progress_->found_bytes + last.collected, progress_->found_bytes + last.expected};
}
Reply TxnReader::finish() { return std::move(progress_->reply); }

TxnReader Store::start_txn(Txn txn) const {
  return TxnReader(std::make_unique<TxnReader::Progress>(*state_, std::move(txn)));
}

Reply Store::read(const Txn& txn) const {
  TxnReader::Progress progress(*state_, txn);
  size_t all = SIZE_MAX;
  progress.advance(all);
  return std::move(progress.reply);
}

}  // namespace witan::store
