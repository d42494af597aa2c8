// OperatorReserve: the connections that one listener accepts although clients have used up their descriptors. Private
// to os.
//
// `witan status` uses the same port as the applications, so the first bytes of a connection decide: those of a probe or
// of a scrape in plain text, or bytes with kOperatorMark. All other clients are refused before any answer, and so go to
// another member. The mark is no secret and no right. A program that leaks marked connections cannot keep the reserve
// either, because a connection is closed after ten seconds, or when a newer one needs its place.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/ids_by_host.h"

namespace witan::os {

// Runs on one loop. The connections that poll() has admitted must be closed on that loop, too.
class OperatorReserve {
 public:
  struct Decisions {
    std::vector<Descriptor> admitted;
    size_t refused = 0;
  };

  // So many connections may wait for their first bytes, and so many further ones may be admitted.
  explicit OperatorReserve(size_t places) : places_(places) {}

  // Takes an accepted socket. poll() must follow, because only poll() enforces the limits.
  void add(Descriptor socket, Instant now);
  // Judges the waiting connections, and shuts down the admitted ones that are too old or too many.
  Decisions poll(Instant now);
  // False if poll() has nothing to do.
  bool is_used() const { return !waiting_.empty() || !admitted_.empty(); }

 private:
  struct Waiting {
    Descriptor socket;
    std::string host;
    Instant since;
  };
  // The listener's target owns the socket, and may have closed it. The inode shows whether the number was used again.
  struct Admitted {
    int socket = -1;
    ino_t inode = 0;
    std::string host;
    Instant since;
  };

  void admit(uint64_t id, Decisions& decisions);
  void end_wait(uint64_t id);
  void shut_down(uint64_t id);

  const size_t places_;
  uint64_t last_id_ = 0;
  std::map<uint64_t, Waiting> waiting_;
  IdsByHost waiting_ids_;
  std::map<uint64_t, Admitted> admitted_;
  IdsByHost admitted_ids_;
};

}  // namespace witan::os
