// The messages of the service witan.History (docs/internals/formats/history.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "core/store/past.h"
#include "core/store/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/result.h"

namespace witan::undo {

using store::Revision;

// ---- Locate

// A place in the history. At most one field is set; without any, the oldest revision.
struct Moment {
  std::optional<Revision> revision{};
  std::optional<int64_t> time_ms{};
  std::optional<int64_t> ago_ms{};  // by the clock of the member

  bool is_empty() const { return !revision && !time_ms && !ago_ms; }
};

// The creation of a key. Its revision and time survive compactions and restores.
struct Creation {
  std::string key;
  Revision revision;
  int64_t time_ms = 0;
};

// The facts by which a client recognizes the backups of a cluster and of its ancestors (ancestry.h).
struct Ancestry {
  std::string secret_digest{};  // of the secret that signs logins; empty if the cluster never had access control
  std::vector<store::SkippedRevisions::Span> restores{};  // the newest first
  std::vector<Creation> old_keys{};                       // some keys that are older than the newest restore
};

struct Location {
  Revision revision;
  int64_t time_ms = 0;  // of that revision; 0: unknown
  Revision current;
  std::optional<uint64_t> history{};  // see store::BackupRecord
  int64_t memory = 0;                 // of the present data, in bytes
  // Not 0 if a time was given, and stamps after that time were so far ahead of the clock. See ambiguous_time().
  int64_t stamp_lead_ms = 0;
  Ancestry ancestry{};  // only for root, and only in the response to an empty moment
};

// ---- Changes

struct ChangesRequest {
  std::string prefix;
  Revision after;
  uint64_t skip = 0;  // changes of the revision after `after` that earlier pages have examined
  Revision last;
};

struct Change {
  static constexpr size_t kMaxValue = 256;

  std::string key;
  Revision revision;
  int64_t time_ms = 0;
  bool deleted = false;
  bool only_acl = false;
  // The remaining fields describe the new value, or the deleted one.
  std::string value;  // its beginning
  uint64_t size = 0;
  bool leased = false;
};

struct ChangesPage {
  std::vector<Change> changes;
  std::optional<ChangesRequest> next;
};

// ---- Undo

// The effect of an undo on a key that differs. The values from Newer on leave the key as it is.
enum class Effect : uint8_t { Create, Change, Delete, Newer, Leased, Lock, Recipe, Members, UnknownAcl, Denied };
inline constexpr size_t kEffects = static_cast<size_t>(Effect::Denied) + 1;
constexpr bool writes(Effect effect) { return effect <= Effect::Delete; }
// One word, for lists and JSON.
std::string_view name_of(Effect effect);
// Why a key stays as it is, and what to do; empty if writes(effect).
std::string_view reason_of(Effect effect);

// See store::RevertedParent.
struct Parent {
  uint32_t length = 0;
  std::string acl;
  int64_t sequence = 0;
  bool has_data = false;
};

// Reports an ancestor of a written key, if the steps do not cover that ancestor.
struct ParentNote {
  enum class Kind : uint8_t { AclReturns, AclDenied, DataMissing };

  std::string path;
  Kind kind = Kind::AclReturns;

  friend auto operator<=>(const ParentNote&, const ParentNote&) = default;
};
std::string_view name_of(ParentNote::Kind kind);
std::string_view reason_of(ParentNote::Kind kind);

// A key at one revision, with all that the three APIs store.
struct KeyState {
  std::string key;
  Blob value;
  std::string acl;
  store::ZnodeKind kind = store::ZnodeKind::Ordinary;
  int64_t ttl_ms = 0;
  uint64_t flags = 0;
  bool is_locked = false;            // by a session of Consul
  std::optional<Effect> obstacle{};  // an undo neither writes nor overwrites this state
  // These numbers never fall.
  uint64_t lock_index = 0;
  int64_t sequence = 0;
  std::vector<Parent> parents{};
  bool is_counter = false;  // only in a BackupPage; see counters.h

  size_t bytes() const;
};

// All keys of a backup from the cursor of a request up to `end`, ascending.
struct BackupPage {
  std::vector<KeyState> keys;
  std::string end;                  // empty: the end of the prefix
  std::vector<KeyState> implied{};  // the znodes without a key in the same range: only their paths and access lists
};

// The result of the scan of a recipe, so that the next page need not repeat the scan.
struct RecipeMemo {
  std::string name;
  uint32_t kind = 0;
  std::vector<Revision> deletions;  // that deleted the whole recipe, and that the undo takes back
};

struct Cursor {
  std::string key;  // empty: the beginning of the prefix
  RecipeMemo recipe{};
};

// Selects steps of a page. Shrinking: the writes that free space. Remaining: all other steps.
enum class Selection : uint8_t { All, Shrinking, Remaining };

// The effect of all pages of a preview so far (forecast.h). The client passes it from each page to the next request.
struct Forecast {
  store::RevertForecast sum{};
  bool lacks_memory = false;   // the memory quota of the cluster would stop the undo
  bool drops_history = false;  // a page would get short_of_memory()
  std::string too_large{};     // the first key that no command can hold
  std::string denied{};        // the first deleted key that the caller may not bring back
  bool deletes = false;
};

struct UndoRequest {
  std::string prefix;
  Revision to;    // ignored with `backup`
  Revision seen;  // of the preview. A key that has changed since then is not written
  bool applies = false;
  Cursor cursor{};
  std::optional<BackupPage> backup{};
  std::vector<std::string> keys{};  // if any: only these keys, ascending
  bool are_deferred = false;        // `keys` are those of steps with a turn, so the rules for recipes were applied
  bool only_deleted = false;        // only the keys that are absent at `seen`, and none of a recipe
  Selection selection = Selection::All;
  int64_t memory_before = 0;           // Location::memory at the preview
  std::optional<Forecast> forecast{};  // ignored with `applies`
};

struct Step {
  std::string key;
  Effect effect = Effect::Create;
  // A step with a turn is not applied with its page. After all pages, the client sends the keys of each turn, in the
  // order of the turns, with `as_of` as the target.
  Revision turn{};
  Revision as_of{};
};

struct UndoPage {
  std::vector<Step> steps;
  std::optional<Cursor> next;
  std::vector<ParentNote> parents{};   // several pages can have the same note
  std::optional<Forecast> forecast{};  // if the request had one
};

// Both exist for the requests and answers above. Error: Invalid.
template <class Message>
Blob encode(const Message& message);
template <class Message>
Result<Message> decode(std::string_view bytes);

}  // namespace witan::undo
