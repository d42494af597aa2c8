// Readers: long reads of a Store that run in slices while commands are applied (core P4a). The functions
// Store::start_...() create them.
//
// Each reader returns the state at the time when it was created. step() examines up to `budget` more keys or leases, at
// least one, and returns true when the read is complete. finish() or result() then returns what was read. Readers at a
// revision pin it, so that physical compaction stops there. Threads and lifetime: store.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "core/store/command.h"
#include "core/store/types.h"
#include "foundation/base/blob.h"

namespace witan::store {

struct Scan;

// Reads a range at its revision.
class RangeReader {
 public:
  RangeReader(RangeReader&&) noexcept;
  RangeReader& operator=(RangeReader&&) noexcept;
  ~RangeReader();

  bool step(size_t budget) { return advance(budget); }
  // Like step(), and subtracts the cost from `left`.
  bool advance(size_t& left);
  ReadSize size() const;
  // Requires that step() or advance() has returned true.
  RangeResult finish();

 private:
  friend class Store;
  explicit RangeReader(std::unique_ptr<Scan> scan);
  std::unique_ptr<Scan> scan_;
};

// Reads a transaction that contains only ranges.
class TxnReader {
 public:
  TxnReader(TxnReader&&) noexcept;
  TxnReader& operator=(TxnReader&&) noexcept;
  ~TxnReader();

  bool step(size_t budget) { return advance(budget); }
  // Like step(), and subtracts the cost from `left`.
  bool advance(size_t& left);
  ReadSize size() const;
  Reply finish();

 private:
  friend class Store;
  struct Progress;
  explicit TxnReader(std::unique_ptr<Progress> progress);
  std::unique_ptr<Progress> progress_;
};

// Executes ZnodeReads.
class ZnodeReader {
 public:
  ZnodeReader(ZnodeReader&&) noexcept;
  ZnodeReader& operator=(ZnodeReader&&) noexcept;
  ~ZnodeReader();

  // One read of a znode costs as much as kZnodeCost keys. The first step must precede the next command that is applied.
  static constexpr size_t kZnodeCost = 4;
  bool step(size_t budget) { return advance(budget); }
  // Like step(), and subtracts the cost from `left`.
  bool advance(size_t& left);
  ReadSize size() const;
  ZnodeReadsResult finish();

 private:
  friend class Store;
  struct Progress;
  explicit ZnodeReader(std::unique_ptr<Progress> progress);
  std::unique_ptr<Progress> progress_;
};

// Reads the ids of all leases of one kind.
class LeaseReader {
 public:
  LeaseReader(LeaseReader&&) noexcept;
  LeaseReader& operator=(LeaseReader&&) noexcept;
  ~LeaseReader();

  bool step(size_t budget);
  std::vector<LeaseId> finish();  // sorted

 private:
  friend class Store;
  struct Progress;
  explicit LeaseReader(std::unique_ptr<Progress> progress);
  std::unique_ptr<Progress> progress_;
};

// Reads the keys of a lease.
class LeaseKeyReader {
 public:
  LeaseKeyReader(LeaseKeyReader&&) noexcept;
  LeaseKeyReader& operator=(LeaseKeyReader&&) noexcept;
  ~LeaseKeyReader();

  bool step(size_t budget);
  std::vector<Blob> finish();  // sorted

 private:
  friend class Store;
  struct Progress;
  explicit LeaseKeyReader(std::unique_ptr<Progress> progress);
  std::unique_ptr<Progress> progress_;
};

// Hash of the keys at a revision, as in the HashKV call of etcd. Equal on members with equal histories. Compaction does
// not change the hash of a revision (core S2).
struct HashKv {
  uint32_t hash = 0;
  Revision hashed;     // the requested revision
  Revision compacted;  // at the start of the read
};

// Computes a HashKv.
class HashReader {
 public:
  HashReader(HashReader&&) noexcept;
  HashReader& operator=(HashReader&&) noexcept;
  ~HashReader();

  bool step(size_t budget);
  HashKv result() const;

 private:
  friend class Store;
  struct Progress;
  explicit HashReader(std::unique_ptr<Progress> progress);
  std::unique_ptr<Progress> progress_;
};

}  // namespace witan::store
