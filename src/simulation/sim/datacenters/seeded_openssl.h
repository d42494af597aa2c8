// SeededOpenssl: replaces the random numbers of OpenSSL in the whole process while the object exists.
//
// The length of a signature depends on its key and its nonce, and the lengths of messages affect the events of a world.
#pragma once

#include "foundation/base/rng.h"

namespace witan::sim::datacenters {

// At most one object may exist at a time.
class SeededOpenssl {
 public:
  explicit SeededOpenssl(Rng rng);
  ~SeededOpenssl();
  SeededOpenssl(const SeededOpenssl&) = delete;
  SeededOpenssl& operator=(const SeededOpenssl&) = delete;

 private:
  Rng rng_;
};

}  // namespace witan::sim::datacenters
