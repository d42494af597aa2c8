// InstanceSet: the instances of one service with their health, at one revision.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/table.h"
#include "foundation/env/loop.h"
#include "services/registry/records.h"

namespace witan::client {

struct InstanceEntry {
  struct Meta {
    std::string name;
    std::string value;
  };

  std::string node;
  std::string id;
  std::string address;
  uint16_t port = 0;
  std::string zone;
  std::vector<std::string> tags;
  std::vector<Meta> meta;
  registry::Status status = registry::Status::Passing;
  uint16_t weight = 0;         // for its status
  bool silent = false;         // as registry::is_silent()
  uint64_t kept_until_ms = 0;  // of an instance that a guard keeps: wall-clock time
};

// The path of an instance is "<node>/<id>/", in the segments of docs/internals/formats/registry.md. The path of an
// entry of another registry continues with '~' and its key. Copies of an instance set share their memory, and may be
// used on different threads. Changes and lookups take logarithmic time.
class InstanceSet {
 public:
  // Returns the start of the paths of an instance.
  static std::string path_of(std::string_view node, std::string_view id);
  // Returns the start of the keys of a zone in zoned().
  static std::string prefix_of_zone(std::string_view zone);
  // Decodes an item of usable().
  static InstanceEntry entry_of(const Item& item);

  // Returns an instance of any health.
  std::optional<InstanceEntry> find(std::string_view path) const;

  // Adds, replaces or removes an instance. Has no effect if the instance set already has this state of the instance.
  void set(const std::string& path, const std::optional<InstanceEntry>& entry);
  // Rises with each change.
  uint64_t version() const { return version_; }

  size_t size() const { return usable_.size() + critical_.size(); }
  // Returns the lowest path that is not below `path`.
  std::optional<std::string> first_from(std::string_view path) const;
  // Returns all instances in the order of their paths.
  std::vector<InstanceEntry> entries() const;

  // The instances that are not critical, by path.
  const Table& usable() const { return usable_; }
  const Table& critical() const { return critical_; }
  // The usable instances that have a zone. Each key is the prefix of the zone and the path; the values are empty.
  const Table& zoned() const { return zoned_; }

  // The paths of the instances that were deregistered since the set before. The values are empty.
  Table& deregistered() { return deregistered_; }
  const Table& deregistered() const { return deregistered_; }

  // As for a Table.
  friend void discard(env::Loop& loop, InstanceSet instances);

 private:
  Table usable_;
  Table critical_;
  Table zoned_;
  Table deregistered_;
  uint64_t version_ = 0;
};

}  // namespace witan::client
