// Changes: the writes that wait for the destination, and their division into transactions. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/messages.h"
#include "foundation/base/result.h"

namespace witan::mirror {

inline constexpr std::string_view kOwnKeys = "/witan/";  // belong to their cluster, and are never copied

struct Prefixes {
  std::string source;
  std::string destination;

  // Error: Invalid, for a prefix below /witan/.
  Result<> check() const;
  // Nullopt for a key that is not copied, because it is below /witan/ in one of the clusters. `key` is of the source.
  std::optional<std::string> copy_of(std::string_view key) const;
  // The reverse of copy_of().
  std::string original_of(const std::string& copy) const { return source + copy.substr(destination.size()); }
  bool overlap() const { return source.starts_with(destination) || destination.starts_with(source); }
};

struct Change {
  std::string key;                   // in the destination
  std::optional<std::string> value;  // none: the key is deleted
  client::Revision revision = 0;     // in the source; 0: found by a comparison
  client::LeaseId source_lease = 0;
};

// Adjacent changes of the queue, which make one transaction.
struct Portion {
  size_t first = 0;  // the position in the queue when the portion was chosen
  size_t changes = 0;
  size_t bytes = 0;
  std::optional<client::Revision> next_revision;  // of the first change that remains
  bool divides_revision = false;                  // the portion has changes of that revision, too
};

enum class Limit : uint8_t { Operations, Bytes };
// Returns the limit of a transaction that an error of a server names.
std::optional<Limit> exceeded_limit(const Error& error);

// No request tells the limits of a server, so the queue learns them from refusals.
class Changes {
 public:
  // A transaction has one condition for each change, and two more. It stays within etcd's default limits of 128
  // conditions and 1.5 MiB.
  static constexpr size_t kMaxOperations = 126;
  static constexpr size_t kMaxBytes = size_t{1} << 20;

  // Requires that revisions do not fall. The change joins no portion before release().
  void add(Change change);
  // Lets the first `count` changes join portions. Requires that they end with the last change of a revision.
  void release(size_t count);
  size_t released() const { return released_; }
  size_t size() const { return queue_.size(); }
  const Change& operator[](size_t position) const { return queue_[position]; }
  bool empty() const { return queue_.empty(); }
  size_t bytes() const { return bytes_; }
  // Requires a change.
  const Change& front() const { return queue_.front(); }
  // Drops all changes, and keeps the limits.
  void clear();

  // Chooses whole revisions with different keys, or else a part of the first revision. Empty only without released
  // changes. The changes before `first` belong to earlier portions. `wanted_bytes` never divides a revision.
  Portion next_portion(size_t first = 0, size_t wanted_bytes = kMaxBytes) const;
  // `lease` is Checkpoint::lease.
  std::vector<client::RequestOp> operations(const Portion& portion, client::LeaseId lease = 0) const;
  // The destination has written the portion. Requires that all earlier portions are removed.
  void remove(const Portion& portion);
  // The destination has refused a portion of several changes. The next portion is smaller.
  void on_refused(const Portion& portion, Limit limit);

 private:
  struct Size {
    size_t changes = kMaxOperations;
    size_t bytes = kMaxBytes;
  };

  // Returns how many changes from `first` on have different keys and fit into `size`. One change always fits.
  size_t count_fitting(size_t first, Size size) const;
  // Whether the first `count` changes end with the last change of a revision. Requires count > 0.
  bool ends_revision(size_t count) const;

  std::deque<Change> queue_;
  size_t released_ = 0;  // <= queue_.size()
  size_t bytes_ = 0;
  Size usual_;    // half of a refused size, so that few refusals follow
  Size largest_;  // just below a refused size; for a revision that would otherwise be divided. usual_ <= largest_
};

}  // namespace witan::mirror
