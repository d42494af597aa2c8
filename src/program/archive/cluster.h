// Cluster: the calls of an archiver.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include "core/store/store.h"

namespace witan::archive {

// All calls block, and reflect all writes that were acknowledged before. Each may go to another member.
class Cluster {
 public:
  virtual ~Cluster() = default;

  // witan.Archive/Read. Returns an encoded witanpb::LogPage.
  virtual Result<std::string> read(uint64_t first, uint64_t last) = 0;
  // witan.Archive/Note. A note for another history succeeds without an effect.
  virtual Result<> note(const store::BackupNote& note) = 0;
  // Returns the state of a member, after its checks. May run on another thread than the other calls.
  virtual Result<std::unique_ptr<store::Store>> download() = 0;
};

}  // namespace witan::archive
