// SnapshotContainer: the file around the state in the stream of Maintenance.Snapshot.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace witan::api::etcd {

class SnapshotContainer {
 public:
  struct Contents {
    uint64_t state_bytes = 0;
    int64_t revision = 0;
    uint64_t keys = 0;
  };

  virtual ~SnapshotContainer() = default;
  // The bytes of the file without its SHA-256; a multiple of 512.
  virtual uint64_t size() const = 0;
  // Takes the next bytes of the state, and appends the next bytes of the file to `out`.
  virtual void add(std::string_view state, std::string& out) = 0;
  // Appends a bounded part of the rest of the file. Returns true when the file is complete.
  virtual bool finish(std::string& out) = 0;
};

using MakeSnapshotContainer = std::unique_ptr<SnapshotContainer> (*)(const SnapshotContainer::Contents&);

}  // namespace witan::api::etcd
