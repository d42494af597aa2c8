// View: the registry and Consul's KV entries at one revision, in memory. All requests are answered from the view. It
// shares keys and values with the store.
#pragma once

#include <cstdint>
#include <map>
#include <ranges>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/store/types.h"
#include "services/discovery/check_secrets.h"
#include "services/discovery/deregistrations.h"
#include "services/discovery/options.h"
#include "services/discovery/rows.h"
#include "services/registry/catalog.h"

namespace witan::discovery {

// The keys that start with `prefix`.
store::KeyRange prefix_range(std::string_view prefix);

// A topic names data that a query can wait for: a part of the catalog, or a key.
std::string topic_of(registry::Subject subject, std::string_view name = {});
std::string topic_of(std::string_view key);

// The cluster as this member knows it.
struct Membership {
  uint64_t cluster_id = 0;
  std::vector<registry::Member> members;  // by name; without members that have never started
  std::string leader;                     // the name; empty: none is known
  bool holds_writes = false;              // after a restore, whose sessions count as ended (core B6)
};

class View {
 public:
  using Keys = registry::SharedMap<Blob, store::VersionRef>;
  using Acls = registry::SharedMap<Blob, Blob>;
  using Sessions = registry::Catalog::Index<SessionPtr>;

  // `options` must outlive the view.
  View(const Options& options, registry::Settings settings) : options_(options), catalog_(std::move(settings)) {}
  View(const View&) = delete;
  View& operator=(const View&) = delete;

  // ---- Changes
  // True if the key belongs into the view.
  bool covers(std::string_view key) const;
  // Sets a key; a null version deletes the key.
  void set(const Blob& key, store::VersionRef version);
  // Sets the access list of a znode (core/store/acl.h); an empty list is open. Only those of KV entries are kept.
  void set_acl(const Blob& key, const Blob& acl);
  void set_membership(Membership membership);
  // Also opens the checks that have arrived before their secret.
  void set_seal(CheckSeal seal);
  // Declares the view complete up to `revision`. After the first call, changes count as those of the next revision.
  void advance(store::Revision revision);
  // Lowers the horizon to that of `past`, a view that has followed the history. Has no effect unless `past` has reached
  // the horizon of this view.
  void adopt_changes(const View& past);
  // Returns the topics that changed since the last call.
  std::set<std::string> take_changed() { return std::exchange(changed_, {}); }

  // ---- Reads
  // False before the first advance(): the view is empty, and must not be served.
  bool ready() const { return revision_ != store::Revision(0); }
  store::Revision revision() const { return revision_; }
  // True if one of `topics` changed after `revision`, or if the view is too young to know.
  bool changed_after(const store::KeyRange& topics, store::Revision revision) const;
  // The view knows all changes after this revision.
  store::Revision horizon() const { return horizon_; }

  const Options& options() const { return options_; }
  const Membership& membership() const { return membership_; }
  const CheckSeal& seal() const { return seal_; }
  // The checks of the catalog have their secrets in plain text.
  const registry::Catalog& catalog() const { return catalog_; }
  const Deregistrations& deregistrations() const { return deregistrations_; }
  const std::string& kv_root() const { return catalog_.settings().kv_root; }
  // Null if the key does not exist.
  store::VersionRef find(std::string_view key) const;
  // Valid until the next change.
  std::ranges::subrange<Keys::Iterator> keys_in(const store::KeyRange& range) const;
  // A copy takes constant time, and later changes do not affect the copy.
  const Keys& keys() const { return keys_; }
  const Acls& acls() const { return acls_; }

  SessionPtr session(std::string_view id) const;  // null: none
  std::vector<SessionPtr> sessions() const;
  // The number of sessions that this subject has created.
  size_t sessions_of(std::string_view subject) const;
  Sessions::Cursor session_cursor() const { return sessions_.below(""); }
  // The keys of the sessions that name a check, or of the attributes that name a session. `key` need not exist.
  std::vector<std::string> dependents(std::string_view key) const;

 private:
  void index(std::string_view key, const store::Version& version, bool present);
  void touch(std::string topic);
  // Raises the revision of the last change of `topic`.
  void note_change(const std::string& topic, store::Revision revision);
  void forget_old_topics();

  const Options& options_;
  Membership membership_;
  CheckSeal seal_;
  registry::Catalog catalog_;
  Deregistrations deregistrations_;
  Keys keys_;
  Acls acls_;
  Sessions sessions_;                                         // by key
  registry::Catalog::Map<size_t> session_counts_;             // by subject; never 0
  std::set<std::pair<std::string, std::string>> dependents_;  // (key, key of a dependent)

  store::Revision revision_;
  store::Revision horizon_;  // `last_change_` has all changes after this revision
  registry::Catalog::Map<store::Revision> last_change_;
  std::set<std::pair<store::Revision, std::string_view>> by_revision_;  // the entries of `last_change_`
  std::set<std::string> changed_;
};

}  // namespace witan::discovery
