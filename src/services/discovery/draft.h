// Draft: an optimistic transaction. Code reads the view through a draft and adds writes. The draft then becomes one
// store::Txn, which commits only if all keys that were read are unchanged. So Consul's rules need no code in the store.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/store/command.h"
#include "foundation/base/rng.h"
#include "services/discovery/clearance.h"
#include "services/discovery/view.h"

namespace witan::discovery {

// Stands for the revision of the draft itself, which is known only after the commit.
inline constexpr int64_t kPendingRevision = std::numeric_limits<int64_t>::max();

// At the memory quota, the output of a check and the value of a released entry keep their size or grow to this size.
inline constexpr size_t kMaxGrowthAtQuota = 512;

// The state of a key.
struct Cell {
  Blob value;
  int64_t created = 0;  // revisions; 0: the key does not exist
  int64_t modified = 0;
  store::LeaseId lease;

  explicit operator bool() const { return created != 0; }
};
Cell cell_of(const store::VersionRef& version);

struct Lease {
  store::LeaseId id;
  store::LeaseKind kind;
};

// The quotas that a put may exceed (core S3, S8). Each kind may also do what the kinds before it may.
enum class Urgency : uint8_t {
  Ordinary,
  HandOver,  // takes a free lock; may use the reserve of a prefix
  Health,    // keeps health true; also passes the memory quota of the cluster
  // Frees a lock or fails a check; passes all quotas. A loop of such writes ends, because the opposite write is
  // limited.
  Release,
};

class Draft {
 public:
  // The work on leases that belongs to the transaction.
  struct Leases {
    std::vector<Lease> renewals;            // first
    std::vector<store::LeaseGrant> grants;  // then these, and then the transaction
    std::vector<Lease> revocations;         // after a commit
  };

  // `ended` are the leases whose renewal failed in earlier attempts. Only the functions of the commit may be called
  // after the view has changed.
  Draft(const View& view, Rng& rng, WallTime now, std::vector<store::LeaseId> ended = {}, bool at_quota = false)
      : view_(view), rng_(rng), now_(now), read_at_(view.revision()), ended_(std::move(ended)), at_quota_(at_quota) {}

  // Reads of the view itself are not compared at the commit, and do not see the draft's writes.
  const View& view() const { return view_; }
  Rng& rng() { return rng_; }
  WallTime now() const { return now_; }

  // The caller whose rights are checked when the draft is applied.
  Author& author() { return author_; }

  // ---- Reads, which see the earlier writes of this draft
  Cell get(std::string_view key);
  // Returns the existing keys in order. The commit fails if a key with this prefix is created, changed or deleted.
  std::vector<std::string> list(std::string_view prefix);
  // The keys with this prefix that this draft has put and not deleted.
  std::vector<std::string> written(std::string_view prefix) const;

  // ---- Writes
  // With a `ttl`, a new lease owns the key.
  void put(std::string_view key, std::string_view value, Duration ttl = {});
  // Keeps the lease of the key. Without `value`, only the revision changes. Requires that get() has found the key.
  void update(std::string_view key, std::optional<std::string_view> value);
  // Does nothing if the key has this value at apply, so the caller need not read the key. The draft must not read the
  // key afterwards.
  void put_if_different(std::string_view key, std::string_view value);
  void erase(std::string_view key);
  void erase_prefix(std::string_view prefix);

  // ---- Leases
  // Renews the lease of a key. Returns false if there is none. An end that shows only later causes a new attempt.
  bool renew(std::string_view key);
  // Deletes a key, and revokes its lease.
  void erase_with_lease(std::string_view key);

  // ---- The memory quota (core S3)
  // Marks the draft as a write that keeps health true, so that the draft is committed at the quota, too. The caller
  // bounds the growth: a repetition of the write must need no further memory.
  void keep_health() { keeps_health_ = true; }
  // Marks only the writes that `write` adds. The quota refuses the draft if the draft has any other put.
  void keep_health(const auto& write) { write_as(Urgency::Health, write); }
  // The same for any urgency. A draft is as urgent as its least urgent put.
  void write_as(Urgency urgency, const auto& write) {
    const Urgency outer = std::exchange(current_urgency_, urgency);
    write();
    current_urgency_ = outer;
  }
  // Exempts the draft from the quotas of prefixes, because the caller has judged the result of all its drafts together.
  void ignore_prefixes() { ignores_prefixes_ = true; }
  bool ignores_prefixes() const { return ignores_prefixes_; }
  // True if the quota has refused an earlier attempt.
  bool at_quota() const { return at_quota_; }

  // Asks for a new attempt after the cluster has got its secret for CheckSeal.
  void await_secret() { awaits_secret_ = true; }
  bool awaits_secret() const { return awaits_secret_; }

  // Adds a line that is logged after the commit, and so only once.
  void note(std::string line) { notes_.push_back(std::move(line)); }

  // ---- The commit
  Urgency urgency() const { return std::max(least_urgency_, keeps_health_ ? Urgency::Health : Urgency::Ordinary); }
  const std::vector<std::string>& notes() const { return notes_; }
  bool has_writes() const { return !writes_.empty(); }
  // Contains views into this draft.
  store::Txn txn() const;
  Leases& leases() { return leases_; }
  // The value that replaces kPendingRevision. The commit sets it.
  std::shared_ptr<const int64_t> revision() const { return revision_; }
  void set_revision(store::Revision revision) { *revision_ = revision.value; }

 private:
  struct Write {
    enum class Kind : uint8_t { Put, Update, Touch, PutIfDifferent, Erase } kind;
    store::KeyRange range;  // a put uses only `begin`
    Blob value;
    store::LeaseId lease;
  };

  std::optional<Cell> own(std::string_view key) const;
  void add_put(Write::Kind kind, std::string_view key, Blob value, store::LeaseId lease);

  const View& view_;
  Rng& rng_;
  const WallTime now_;
  const store::Revision read_at_;
  const std::vector<store::LeaseId> ended_;
  const bool at_quota_;
  Author author_;
  bool awaits_secret_ = false;
  bool keeps_health_ = false;
  bool ignores_prefixes_ = false;
  Urgency current_urgency_ = Urgency::Ordinary;  // of the next put
  Urgency least_urgency_ = Urgency::Release;     // of the puts so far
  std::vector<std::string> notes_;
  registry::Catalog::Map<int64_t> read_;  // key -> its mod revision, or 0
  std::vector<store::KeyRange> listed_;
  std::vector<Write> writes_;
  registry::Catalog::Map<Cell> cells_;  // the keys that this draft has put or deleted
  std::vector<std::string> erased_prefixes_;
  Leases leases_;
  std::shared_ptr<int64_t> revision_ = std::make_shared<int64_t>(0);
};

}  // namespace witan::discovery
