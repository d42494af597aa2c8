// Holding: the base of all that a program can hold, such as a Lock or a Leadership.
#pragma once

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"

namespace witan {

namespace library {
struct HoldingState;
}

// Something that a program holds, such as a lock, a permit or a task, as long as this object exists and its lease
// lasts. The destructor releases it without waiting.
//
// A program can be paused, or cut off, for longer than its lease lasts. When it continues, another program may be the
// holder, and the first one does not know it yet. Locks alone therefore prevent double work only mostly. Two things
// prevent it always:
//   - transaction() changes keys of the cluster only if they are still protected;
//   - fencing_token() goes along with every request to another system, which rejects a lower token than it has seen.
class WITAN_API Holding {
 public:
  ~Holding();
  Holding(Holding&&) noexcept;
  Holding& operator=(Holding&&) noexcept;

  // The key that exists in the cluster as long as this is held. Of a Mutex or Election: "<name>/<id of the lease>".
  const std::string& key() const;
  // Each holder has a higher token than all holders before.
  Revision fencing_token() const;
  // The time for which this is certainly held; zero if it was lost or released. Ends before the lease ends in the
  // cluster. Counts the time during which the machine was suspended. If someone deletes key(), the time becomes zero
  // within one TTL; until then only fencing protects.
  std::chrono::nanoseconds remaining() const;
  // Asked to stop when remaining() becomes zero, also by release() and the destructor. A std::stop_callback runs on a
  // thread of the client that only requests stops, and must be short.
  std::stop_token stop_token() const;
  // A transaction that commits only while this is held. Fails without sending anything if it is known to be lost.
  Transaction transaction() const;
  // Releases in the background, as the destructor does. A second call has no effect.
  void release();

 protected:
  friend class Mutex;
  friend class Election;
  friend struct library::Access;
  explicit Holding(std::shared_ptr<library::HoldingState> state);

  std::shared_ptr<library::HoldingState> state_;
};

// Whether a call was refused because its Holding is lost or released, and not because a condition does not hold.
inline bool is_lost(const Error& error) { return error.kind == Error::Kind::Lost; }

}  // namespace witan
