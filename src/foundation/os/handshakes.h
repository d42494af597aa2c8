// Handshakes: the unfinished TLS handshakes of one listener on one loop. Private to os.
//
// When a member dies, thousands of clients arrive within a second, and their handshakes take several seconds. So a
// connection has three stages:
//   1. It is silent until its first bytes arrive.
//   2. It waits for its turn, without any state of OpenSSL. Hosts alternate, and each turn of the loop begins only a
//      few handshakes, so that connected clients are served in between.
//   3. Its handshake has begun. Its further bytes are processed at once, so it finishes before many others begin.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "foundation/base/refusal_log.h"
#include "foundation/env/fair_queue.h"
#include "foundation/env/network.h"
#include "foundation/os/ids_by_host.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {

// A timer of the loop owns each stream, because this object can be destroyed on any thread.
class Handshakes {
 public:
  static std::shared_ptr<Handshakes> make(env::AcceptTarget target, std::shared_ptr<const TlsPolicy> policy);

  // Passes the connection to the target after its handshake. Called on the target's loop.
  void accept(std::unique_ptr<env::Connection> connection, TlsStream::Role role);
  // The target gets no further connection. From any thread.
  void stop() { stopped_ = true; }

 private:
  enum class Stage : uint8_t { Silent, Waiting, Begun };
  struct Handshake {
    uint64_t id = 0;
    std::string host;
    std::unique_ptr<TlsStream> stream;
    Stage stage = Stage::Silent;
    Instant since;       // the start of the stage
    Duration silence{};  // the length of the first stage
    env::TimerId timer = 0;
    bool failed = false;  // the connection stays open only for its alert
  };
  using HandshakeRef = std::shared_ptr<Handshake>;

  Handshakes(env::AcceptTarget target, std::shared_ptr<const TlsPolicy> policy);

  // Returns null if the handshake has ended.
  HandshakeRef find(uint64_t id) const;
  void enqueue(const HandshakeRef& handshake);
  void schedule();
  // Begins the handshakes of one turn. The loop has `waited` for its other work since the last turn.
  void begin_some(Duration waited);
  // Frees a place among the begun handshakes for `host`. Returns false if `host` must wait.
  bool make_room_for(const std::string& host);
  void begin(const HandshakeRef& handshake);
  void on_done(const HandshakeRef& handshake, const Result<>& result);
  // Replaces the deadline. `why` is a literal for the log.
  void drop_after(Duration delay, const HandshakeRef& handshake, std::string_view why);
  void drop(const HandshakeRef& handshake, std::string_view why);
  // The caller's reference keeps the stream alive while the timer is cancelled.
  void forget(const HandshakeRef& handshake);

  std::weak_ptr<Handshakes> self_;
  env::Loop& loop_;
  Function<void(std::unique_ptr<env::Connection>)> on_accept_;
  const std::shared_ptr<const TlsPolicy> policy_;
  const size_t max_not_begun_;
  std::atomic<bool> stopped_ = false;
  RefusalLog refusals_;
  std::map<uint64_t, std::weak_ptr<Handshake>> by_id_;  // each is in not_begun_ or in begun_
  IdsByHost not_begun_;
  IdsByHost begun_;
  env::FairQueue<uint64_t> queue_;  // the waiting handshakes, and some that have ended
  bool is_scheduled_ = false;       // a task or timer will call begin_some()
  uint64_t last_id_ = 0;
};

}  // namespace witan::os
