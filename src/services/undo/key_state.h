// Reads the KeyState of a key from the history. No I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include "core/store/past.h"
#include "services/undo/messages.h"

namespace witan::undo {

inline constexpr std::string_view kMemberKeys = "/witan/";

// The key with the flags and the lock of an entry of Consul.
std::string attributes_key(std::string_view key);

// Nullopt if the key did not exist. Leaves `sequence` and `parents` to CounterReader.
std::optional<KeyState> state_at(const store::Past& past, std::string_view key, Revision at);

// The access list of a znode that had no key, but children. Nullopt for other paths.
std::optional<std::string> implied_acl_at(const store::Past& past, std::string_view path, Revision at);

// Compares all that an undo takes back.
bool have_same_content(const std::optional<KeyState>& a, const std::optional<KeyState>& b);

// Finds the numbers that must not fall (core U2), and the ancestors of keys. Lives no longer than its Past.
class CounterReader {
 public:
  explicit CounterReader(const store::Past& past) : past_(past) {}

  // Raises the numbers of `state` and of its parents to the highest ones in the history. Parents without an access list
  // get the one that they had at the revision `at`.
  void complete(KeyState& state, Revision at);

 private:
  int64_t highest_sequence_of_parent(std::string_view path);

  const store::Past& past_;
  std::map<std::string, int64_t, std::less<>> sequences_;  // the parent of a lock may have had thousands of lives
};

}  // namespace witan::undo
