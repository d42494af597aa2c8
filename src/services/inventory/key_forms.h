// Recognizes the queue, placement, configuration, lock or group to which a key belongs. The store has no index of
// recipes, so the console and `witan list` read all keys and ask these functions about each. Only the form of a key
// counts, so a foreign key with the same form is recognized, too.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace witan::inventory {

enum class RecipeKind : uint8_t { Queue, Placement, Configuration };

// The views point into the key.
struct RecipeKey {
  RecipeKind kind;
  std::string_view name;    // "/jobs"
  std::string_view folder;  // a constant of recipe_keys.h: "/state/tasks/"
  std::string_view rest;    // "invoice-17"
};

// Recognizes only the keys from which the state of a recipe follows. They are in state_folder(), except for the
// controllers and holders of a placement.
std::optional<RecipeKey> recipe_key_of(std::string_view key);
// "/state/" or "/view/"
std::string_view state_folder(RecipeKind kind);
// "queue", "placement" or "configuration"
std::string_view name_of(RecipeKind kind);

// The ways in which clients name the key with which they hold a lock, wait for a lock, or belong to a group.
enum class LockForm : uint8_t {
  Leases,  // NAME/<lease>: etcd's locks and elections, and the library's groups
  SharedLock,
  Semaphore,
  Barrier,
  DoubleBarrier,
  Sequence,  // an ephemeral sequential znode
  Party,     // a member of a group of kazoo
  Entry,     // an entry that a session of Consul has acquired. Only its attributes show that, and not its key
};

struct LockKey {
  std::string_view name;  // points into the key
  LockForm form;
  uint64_t limit = 0;  // the permits of a semaphore, or the size of a double barrier
};

// `lease` owns the key, and is not 0.
std::optional<LockKey> lock_key_of(std::string_view key, int64_t lease);

// Locks, elections and groups all have the form Leases, and differ only in their values: a lock has empty values, and
// each member of a group has a line feed behind its address.
class LockKind {
 public:
  explicit LockKind(LockForm form) : form_(form) {}

  void add_value(std::string_view value);
  bool is_group() const { return form_ == LockForm::Party || (form_ == LockForm::Leases && all_have_lines_); }
  // "lock", "election", "semaphore" and so on.
  std::string_view name() const;

 private:
  LockForm form_;
  bool all_empty_ = true;
  bool all_have_lines_ = true;
};

}  // namespace witan::inventory
