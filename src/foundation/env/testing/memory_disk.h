// MemoryDisk: a disk in memory that knows which changes are durable, so that tests can simulate power failures. The
// simulator derives its disk from this one and adds random faults.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/rng.h"
#include "foundation/env/disk.h"

namespace witan::env::testing {

class MemoryDisk : public Disk {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  Result<> make_directory(const std::string&) override { return {}; }
  Result<std::vector<std::string>> list(const std::string& directory) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override;
  Result<> sync_directory(const std::string& path) override;
  Result<std::unique_ptr<DirectoryLock>> lock(const std::string& directory) override;

  // ---- Contents
  // The bytes of a file as programs see them. Tests change them to damage the file.
  std::string& bytes(const std::string& path);
  std::vector<std::string> paths() const;
  // Creates or replaces a file. Its name and bytes are durable.
  void put(const std::string& path, std::string bytes);
  MemoryDisk copy() const;  // the contents as programs see them, all durable

  // ---- Faults
  // operations() counts changes and syncs. fail_at() makes the operation with this number fail, and with `forever` all
  // later ones, too.
  uint64_t operations() const { return operations_; }
  void fail_at(uint64_t operation, bool forever, std::string reason);
  void heal() { fail_at_.reset(); }
  // Releases all locks, as the end of the process that holds them does. No written data is lost.
  void release_locks() { locks_.clear(); }
  // Calls `visit` with every disk that a power failure now may leave, or with a sample if there are too many. Any part
  // of the unsynced writes and any subset of the unsynced names may be there.
  void after_power_failure(Rng& rng, const std::function<void(MemoryDisk&)>& visit) const;

 protected:
  struct Change {
    enum class Kind : uint8_t { Write, Resize } kind = Kind::Write;
    uint64_t at = 0;  // offset, or the new size
    std::string bytes;
  };
  struct Inode {
    const std::string& bytes() const { return borrowed != nullptr ? *borrowed : live; }
    const std::string* borrowed = nullptr;  // another disk's bytes, used instead of `live` until the first write
    std::string live;
    std::string durable;
    std::vector<Change> pending;  // changes since the last sync: `durable` with `pending` applied is `live`
    std::vector<Change> newest;   // changes of the last sync, and unsynced ones that a power failure may have kept
  };
  using InodeRef = std::shared_ptr<Inode>;
  using Names = std::map<std::string, InodeRef>;
  struct NameChange {
    std::string from;  // if not empty: this name is removed
    std::string to;    // if not empty: this name refers to `file` from now on
    InodeRef file;
  };

  // Called before each change and sync. If it returns an error, the operation fails.
  virtual Result<> begin_operation(std::string_view what, const std::string& path, bool needs_space);
  // Returns how many bytes a failed write has written before its failure; nullopt if it has changed nothing.
  virtual std::optional<size_t> written_before_failure(const Change& write, size_t file_size);

  static void apply(std::string& bytes, const Change& change);
  static void apply(Names& names, const NameChange& change);

  Names live_;
  Names durable_;
  std::vector<NameChange> pending_names_;
  uint64_t durable_version_ = 0;  // changes whenever the durable content may have changed
  uint64_t epoch_ = 0;            // number of power failures and wipes; older handles do nothing

 private:
  class Handle;
  class Lock;
  static std::vector<std::string> versions(const Inode& inode, Rng& rng);

  std::map<std::string, uint64_t> locks_;
  uint64_t last_lock_ = 0;
  uint64_t operations_ = 0;
  std::optional<uint64_t> fail_at_;
  bool fail_forever_ = false;
  std::string reason_;
};

}  // namespace witan::env::testing
