// Changes: the writes that wait for the destination, and their division into transactions. No I/O.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/messages.h"

namespace witan::mirror {

struct Prefixes {
  std::string source;
  std::string destination;

  // Error: Invalid, for a prefix below /witan/.
  Result<> check() const;
  // Nullopt for a key that is not copied, because it is below /witan/ in one of the clusters. `key` is of the source.
  std::optional<std::string> copy_of(std::string_view key) const;
  bool overlap() const { return source.starts_with(destination) || destination.starts_with(source); }
};

struct Change {
  std::string key;                   // in the destination
  std::optional<std::string> value;  // none: the key is deleted
  client::Revision revision = 0;     // in the source; 0: found by a comparison
};

class Changes {
 public:
  // With the checkpoint, a transaction stays within etcd's default limits of 128 operations and 1.5 MiB.
  static constexpr size_t kMaxOperations = 127;
  static constexpr size_t kMaxBytes = size_t{1} << 20;

  // Requires that revisions do not fall.
  void add(Change change);
  bool empty() const { return queue_.empty(); }
  size_t bytes() const { return bytes_; }
  // Requires a change.
  client::Revision first_revision() const { return queue_.front().revision; }

  // Removes the writes of the next transaction: whole revisions with different keys, or else a part of the first one.
  std::vector<client::RequestOp> take();

 private:
  std::deque<Change> queue_;
  size_t bytes_ = 0;
};

}  // namespace witan::mirror
