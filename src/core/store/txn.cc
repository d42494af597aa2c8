#include "core/store/txn.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "core/store/scan.h"

namespace witan::store {
namespace {

template <class T>
bool related(Relation relation, const T& a, const T& b) {
  switch (relation) {
    case Relation::Equal: return a == b;
    case Relation::Greater: return a > b;
    case Relation::Less: return a < b;
    case Relation::NotEqual: return a != b;
  }
  return false;
}

bool holds_for(const Compare& c, const Version& v) {
  switch (c.target) {
    case CompareTarget::Version: return related(c.relation, v.version, c.number);
    case CompareTarget::CreateRevision: return related(c.relation, v.create_revision.value, c.number);
    case CompareTarget::ModRevision: return related(c.relation, v.mod_revision.value, c.number);
    case CompareTarget::Value: return related(c.relation, v.value.view(), c.value);
    case CompareTarget::Lease: return related(c.relation, v.lease.value, c.number);
  }
  return false;
}

}  // namespace

bool has_put(const Txn& txn) {
  const auto puts = [](const Operation& operation) {
    if (const auto* nested = std::get_if<Txn>(&operation.what)) return has_put(*nested);
    return std::holds_alternative<Put>(operation.what);
  };
  return std::any_of(txn.success.begin(), txn.success.end(), puts) ||
         std::any_of(txn.failure.begin(), txn.failure.end(), puts);
}

Failure check_put(const State& state, const Put& put) {
  if ((put.ignore_value || put.ignore_lease) && state.index.latest(put.key) == nullptr) {
    return {.reason = Reason::KeyNotFound};
  }
  return check_lease(state, put);
}

Failure check_lease(const State& state, const Put& put) {
  if (put.ignore_lease || put.lease == LeaseId(0)) return {};
  // Sessions of ZooKeeper own only znodes, which have their own operations (core L1).
  if (put.lease_kind == LeaseKind::ZooKeeper || !state.leases.has(put.lease, put.lease_kind)) {
    return {.reason = Reason::LeaseNotFound};
  }
  return {};
}

TxnRun::TxnRun(const State& state, const Txn& txn) : state_(state), txn_(txn) { evaluate(txn); }

TxnRun::TxnRun(const State& state, const Txn& txn, std::vector<bool> succeeded)
    : state_(state), txn_(txn), succeeded_(std::move(succeeded)) {}

void TxnRun::evaluate(const Txn& txn) {
  size_t all = SIZE_MAX;
  const bool success = std::ranges::all_of(
      txn.compares, [&](const Compare& compare) { return *CompareWalk(state_, compare, state_.revision).step(all); });
  succeeded_.push_back(success);
  operations_ += (success ? txn.success : txn.failure).size();
  for (const Operation& operation : success ? txn.success : txn.failure) {
    if (const auto* nested = std::get_if<Txn>(&operation.what)) evaluate(*nested);
  }
}

std::optional<bool> CompareWalk::step(size_t& left) {
  const KeyRangeView& range = compare_.range;
  for (Index::Place c = state_.index.seek(resume_ ? std::string_view(*resume_) : range.begin, at_);
       c.found() && range.contains(c.key()); state_.index.advance(c, at_)) {
    if (left == 0) {
      resume_ = c.key().view();
      return std::nullopt;
    }
    --left;
    const Version* const version = c.chain().at(at_);
    if (version == nullptr) continue;
    if (!holds_for(compare_, *version)) return false;
    any_ = true;
    if (range.single) break;
  }
  // For a missing key the numbers are 0, and every comparison of values is false, even NotEqual.
  return any_ || (compare_.target != CompareTarget::Value && holds_for(compare_, Version{}));
}

template <class Check>
Failure TxnRun::check_each(const Txn& txn, At& at, Check&& check) const {
  const bool success = succeeded_[at.txn++];
  for (const Operation& operation : success ? txn.success : txn.failure) {
    const uint32_t number = at.operation++;
    Failure failure = check(operation);
    failure.operation = number;
    if (failure) return failure;
    if (const auto* nested = std::get_if<Txn>(&operation.what)) {
      failure = check_each(*nested, at, check);
      if (failure) return failure;
    }
  }
  return {};
}

// Checks all puts before all ranges, as in etcd. So if both fail, the failure of the put is returned.
Failure TxnRun::check() const {
  At at;
  const Failure failure = check_each(txn_, at, [this](const Operation& operation) {
    const auto* const put = std::get_if<Put>(&operation.what);
    return put == nullptr ? Failure{} : check_put(state_, *put);
  });
  if (failure) return failure;
  at = At{};
  return check_each(txn_, at, [this](const Operation& operation) {
    const auto* const range = std::get_if<Range>(&operation.what);
    if (range == nullptr) return Failure{};
    // As in etcd, a negative revision means the current revision in a single Range, but a past revision in a
    // transaction.
    if (range->revision < Revision(0) && range->revision < state_.compacted) {
      return Failure{.reason = Reason::RevisionCompacted, .compacted = state_.compacted};
    }
    return state_.readable(range->revision);
  });
}

Failure TxnRun::check_quotas() const {
  if (state_.prefix_quotas.empty() || (txn_.despite_prefixes && state_.level() >= kFeatureOfTenants)) return {};
  std::vector<const Operation*> selected;
  At at;
  check_each(txn_, at, [&](const Operation& operation) {
    selected.push_back(&operation);
    return Failure{};
  });
  return state_.prefix_quotas.refusal(selected, txn_.despite_quota);
}

TxnResult TxnRun::run(BatchWriter& writer, TxnReads& reads) const {
  At at;
  return run_branch(txn_, at, writer, reads);
}

TxnResult TxnRun::run_branch(const Txn& txn, At& at, BatchWriter& writer, TxnReads& reads) const {
  TxnResult result;
  result.succeeded = succeeded_[at.txn++];
  const std::vector<Operation>& branch = result.succeeded ? txn.success : txn.failure;
  if (reads.wanted) result.results.reserve(branch.size());
  for (const Operation& operation : branch) {
    OperationResult one = run_one(operation, at, writer, reads);
    if (reads.wanted) result.results.push_back(std::move(one));
  }
  return result;
}

OperationResult TxnRun::run_one(const Operation& operation, At& at, BatchWriter& writer, TxnReads& reads) const {
  OperationResult out;
  ++at.operation;
  if (const auto* put = std::get_if<Put>(&operation.what)) {
    VersionRef previous = writer.put(*put);
    out.what = PutResult{put->want_previous ? std::move(previous) : VersionRef()};
  } else if (const auto* del = std::get_if<DeleteRange>(&operation.what)) {
    DeleteResult& result = out.what.emplace<DeleteResult>();
    result.deleted = writer.delete_range(del->range, del->want_previous && reads.wanted ? &result.previous : nullptr);
  } else if (const auto* range = std::get_if<Range>(&operation.what)) {
    out.what = read(*range, at, writer, reads);
    ++at.range;
  } else {
    out.what = run_branch(std::get<Txn>(operation.what), at, writer, reads);
  }
  out.revision = writer.seen();
  return out;
}

RangeResult TxnRun::read(const Range& range, const At& at, const BatchWriter& writer, TxnReads& reads) const {
  if (!reads.wanted) return {};
  const Revision seen = writer.seen();
  auto scan =
      std::make_unique<Scan>(state_, range, range.revision > Revision(0) ? range.revision : seen, writer.pending());
  reads.keys_left = std::max(reads.keys_left, operations_);  // a shorter range costs less than writes_to()
  const bool is_done = scan->advance(reads.keys_left);
  // All writes of the transaction have one revision, so a later read could not leave out some of them.
  if (!is_done && (scan->at() <= state_.revision || !writes_to(range.range, at.operation))) {
    scan->make_independent(reads.pins);
    if (reads.late == nullptr) reads.late = std::make_shared<LateRanges>();
    reads.late->add(at.range, std::move(scan));
    return {};
  }
  scan->step(SIZE_MAX);
  RangeResult result = scan->finish();
  result.revision = seen;
  return result;
}

bool TxnRun::writes_to(const KeyRangeView& range, uint32_t first) const {
  bool writes = false;
  At at;
  check_each(txn_, at, [&](const Operation& operation) {
    if (at.operation <= first) return Failure{};
    if (const auto* const put = std::get_if<Put>(&operation.what)) writes |= range.contains(put->key);
    if (const auto* const erase = std::get_if<DeleteRange>(&operation.what)) {
      writes |= range.contains(erase->range.begin) || erase->range.contains(range.begin);
    }
    return Failure{};
  });
  return writes;
}

}  // namespace witan::store
