#include "services/discovery/committer.h"

#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/store/feature_level.h"

namespace witan::discovery {
namespace {

constexpr size_t kMaxDraftOperations = 50'000;  // below the limit of the store's decoder
constexpr std::string_view kQuotaExceeded =
    "raft apply failed: the memory quota is exceeded; delete keys or raise --memory-quota";

bool failed_with(const node::Outcome& outcome, store::Reason reason) {
  const auto* const done = std::get_if<node::Done>(&outcome);
  return done != nullptr && done->reply.failure.reason == reason;
}

// True: applied. False: certainly not applied, and a new attempt can succeed.
Result<bool> was_applied(const node::Outcome& outcome, bool despite_quota) {
  if (const auto* refused = std::get_if<node::NotApplied>(&outcome)) {
    if (refused->refusal == node::Refusal::LeaderChanged) return false;
    if (despite_quota && refused->refusal == node::Refusal::Other) {  // the feature level is too low
      return fail(Code::Refused, fmt::format("{} ({})", kQuotaExceeded, refused->message));
    }
    return error_of(*refused);
  }
  const auto* const done = std::get_if<node::Done>(&outcome);
  if (done == nullptr) return fail(Code::Unknown, "raft apply failed: leadership lost while committing log");
  const store::Reason reason = done->reply.failure.reason;
  if (reason == store::Reason::NoSpace) return fail(Code::Refused, std::string(kQuotaExceeded));
  if (reason == store::Reason::PrefixIsFull) {
    return fail(Code::Refused,
                done->reply.failure.explain(
                    "raft apply failed: the quota of a prefix is exceeded; delete keys, or see `witan quota list`"));
  }
  if (reason == store::Reason::PermissionDenied) return fail(Code::Refused, std::string(kDenied));
  if (reason == store::Reason::QuotaExceeded) {
    return fail(Code::Exhausted, "this token has too many sessions and leases; destroy some first");
  }
  if (reason == store::Reason::CorruptCluster) {
    return fail(Code::Refused, "raft apply failed: the cluster has the alarm CORRUPT; see `witan status`");
  }
  if (reason == store::Reason::WritesAreHeld) return fail(Code::Unavailable, std::string(store::kWritesAreHeld));
  const auto* const txn = std::get_if<store::TxnResult>(&done->reply.result);
  return reason == store::Reason::None && (txn == nullptr || txn->succeeded);
}

}  // namespace

struct Committer::Work {
  Plan plan;
  Function<void(Result<>)> done;
  Instant deadline;
  std::vector<store::LeaseId> ended;  // leases whose renewal failed
  std::vector<Lease> granted;         // in this attempt
  std::optional<Draft> draft;
  bool at_quota = false;
  bool was_denied = false;  // an earlier attempt, at apply

  bool despite_quota() const { return at_quota && draft->urgency() > Urgency::Ordinary; }
  bool despite_prefixes() const {
    return draft->ignores_prefixes() || (at_quota && draft->urgency() == Urgency::Release);
  }
};

void Committer::run(Plan plan, Function<void(Result<>)> done) {
  sync(std::make_unique<Work>(std::move(plan), std::move(done), loop_.now() + kRequestTimeout));
}

void Committer::run_stale(Plan plan, Function<void(Result<>)> done) {
  attempt(std::make_unique<Work>(std::move(plan), std::move(done), loop_.now() + kRequestTimeout));
}

// Starts an attempt. The view must be current, because a refusal of the plan is not checked by a commit.
void Committer::sync(WorkPtr work) {
  for (const Lease lease : std::exchange(work->granted, {})) revoke(lease);
  if (loop_.now() > work->deadline) {
    return work->done(fail(Code::Unavailable, "other writes conflicted with this request for too long; try again"));
  }
  live_.sync(guard_.wrap([this, work = std::move(work)](Result<> synced) mutable {
    synced ? attempt(std::move(work)) : work->done(std::move(synced));
  }));
}

void Committer::attempt(WorkPtr work) {
  Result<> planned = work->plan(work->draft.emplace(live_.view(), rng_, loop_.wall(), work->ended, work->at_quota));
  const Author& author = work->draft->author();
  const bool acts = work->draft->has_writes() || !work->draft->leases().renewals.empty();
  if (planned && acts && author.limited && author.needs.empty()) planned = fail(Code::Refused, std::string(kDenied));
  if (planned && work->draft->awaits_secret() && store_secret_) {
    return store_secret_(guard_.wrap([this, work = std::move(work)](Result<> stored) mutable {
      stored ? sync(std::move(work)) : work->done(std::move(stored));
    }));
  }
  planned ? proceed(std::move(work)) : work->done(std::move(planned));
}

void Committer::proceed(WorkPtr work) {
  const Draft::Leases& leases = work->draft->leases();
  if (!leases.renewals.empty()) return renew(std::move(work));
  if (work->granted.size() < leases.grants.size()) return grant(std::move(work));
  work->draft->has_writes() ? commit(std::move(work)) : work->done(Result<>());
}

void Committer::renew(WorkPtr work) {
  const Lease lease = work->draft->leases().renewals.back();
  work->draft->leases().renewals.pop_back();
  client_.renew_lease(node::Caller::member(), lease.id, lease.kind,
                      guard_.wrap([this, lease, work = std::move(work)](auto renewal) mutable {
                        if (!renewal) return work->done(error_of(renewal.error()));
                        if (renewal->ttl_ms > 0) return proceed(std::move(work));
                        work->ended.push_back(lease.id);
                        sync(std::move(work));
                      }));
}

// A lease that is left behind by an error owns no key, and expires.
void Committer::grant(WorkPtr work) {
  store::LeaseGrant lease = work->draft->leases().grants[work->granted.size()];
  lease.despite_quota = work->despite_quota();
  lease.max_owned = work->draft->author().max_leases;
  propose(std::move(work), lease, [this, lease](WorkPtr granted, store::Revision) {
    granted->granted.push_back({lease.id, lease.kind});
    proceed(std::move(granted));
  });
}

void Committer::commit(WorkPtr work) {
  store::Txn txn = work->draft->txn();
  if (txn.compares.size() + txn.success.size() > kMaxDraftOperations) {
    return work->done(fail(Code::OutOfRange, "the request reads or changes too many keys; split it"));
  }
  txn.despite_quota = work->despite_quota();
  txn.despite_prefixes = work->despite_prefixes();
  propose(std::move(work), std::move(txn), [this](WorkPtr committed, store::Revision revision) {
    committed->draft->set_revision(revision);
    for (const Lease lease : committed->draft->leases().revocations) revoke(lease);
    for (const std::string& note : committed->draft->notes()) log_.info("{}", note);
    committed->done(Result<>());
  });
}

// Calls `applied`, starts a new attempt, or ends the work with an error.
void Committer::propose(WorkPtr work, const store::Body& body, Function<void(WorkPtr, store::Revision)> applied) {
  const Author& author = work->draft->author();
  node::Caller caller = node::Caller::of(author.subject, author.requester);
  if (client_.judge().enabled()) caller.needs = author.needs;
  auto on_outcome = [this, work = std::move(work), applied = std::move(applied)](const node::Outcome& outcome) mutable {
    const bool prefix_is_full = failed_with(outcome, store::Reason::PrefixIsFull);
    const bool is_full = prefix_is_full || failed_with(outcome, store::Reason::NoSpace);
    const Urgency needed = prefix_is_full ? Urgency::HandOver : Urgency::Health;
    if (is_full && work->draft->urgency() >= needed && !work->at_quota) {
      work->at_quota = true;
      return sync(std::move(work));
    }
    // The next plan sees the new rights, and names the right that is missing.
    if (failed_with(outcome, store::Reason::PermissionDenied) && !std::exchange(work->was_denied, true)) {
      return sync(std::move(work));
    }
    const Result<bool> result = was_applied(outcome, work->despite_quota());
    // The lease of a dropped session could last for two days, and counts towards the limit of its user.
    if (is_full || std::holds_alternative<node::NotApplied>(outcome)) {
      for (const Lease lease : std::exchange(work->granted, {})) revoke(lease);
    }
    if (!result) return work->done(result.error());
    *result ? applied(std::move(work), std::get<node::Done>(outcome).reply.revision) : sync(std::move(work));
  };
  client_.propose(caller, body, guard_.wrap(std::move(on_outcome)));
}

void Committer::revoke(Lease lease) {
  client_.propose(node::Caller::member(), store::LeaseRevoke{lease.id, lease.kind}, [](const node::Outcome&) {});
}

}  // namespace witan::discovery
