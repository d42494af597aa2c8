#include "core/store/late_ranges.h"

#include <cstddef>
#include <memory>
#include <utility>
#include <variant>

#include "core/store/scan.h"

namespace witan::store {

LateRanges::LateRanges() = default;
LateRanges::~LateRanges() = default;

void LateRanges::add(size_t number, std::unique_ptr<Scan> scan) { scans_[number] = std::move(scan); }

bool LateRanges::step(size_t budget) {
  for (auto scan = scans_.lower_bound(next_); scan != scans_.end(); ++scan) {
    next_ = scan->first;
    const bool is_done = scan->second->advance(budget);
    if (!is_done) return false;
  }
  return true;
}

void LateRanges::fill(Reply& reply) {
  size_t number = 0;
  fill_branch(std::get<TxnResult>(reply.result), number);
}

void LateRanges::fill_branch(TxnResult& branch, size_t& number) {
  for (OperationResult& result : branch.results) {
    if (auto* const nested = std::get_if<TxnResult>(&result.what)) fill_branch(*nested, number);
    auto* const range = std::get_if<RangeResult>(&result.what);
    if (range == nullptr) continue;
    if (const auto scan = scans_.find(number); scan != scans_.end()) {
      *range = scan->second->finish();
      range->revision = result.revision;
    }
    ++number;
  }
}

}  // namespace witan::store
