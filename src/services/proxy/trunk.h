// Trunk: carries many connections between two proxies in one TLS connection (docs/internals/formats/trunk.md). A new
// connection then needs no handshake, and the bytes of one turn of the loop share one record and one system call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/btree_map.h>

#include "foundation/base/guard.h"
#include "foundation/env/network.h"
#include "foundation/env/timer.h"

namespace witan::proxy {

// The value of PeerInfo::alpn if both ends have agreed on a trunk.
inline constexpr std::string_view kTrunkProtocol = "witan-trunk/1";

// A stream is a Connection, except that pause_reading() only stops further credit: up to kWindow bytes still arrive.
// Streams may outlive their trunk, and are then closed.
class Trunk final : private env::ConnectionHandler {
 public:
  using Connected = Function<void(Result<std::unique_ptr<env::Connection>>)>;

  static constexpr size_t kWindow = size_t{256}
                                    << 10;  // of each stream and direction; 256 MB/s at a round trip of 1 ms
  static constexpr size_t kMaxStreams = 256;
  // A trunk takes new streams only for these times, so that each connection rests on a recent check of the
  // certificates. Afterwards the trunk ends with its last stream.
  static constexpr Duration kOpeningTime = seconds(30);
  static constexpr Duration kAcceptingTime = 2 * kOpeningTime;

  struct Handlers {
    // Set at the accepting end only. Start the stream to accept it, or destroy it to refuse it.
    Function<void(std::unique_ptr<env::Connection>)> on_stream;
    Task on_end;  // the last callback, which should destroy the trunk
  };

  Trunk(env::Loop& loop, std::unique_ptr<env::Connection> connection, Handlers handlers);
  ~Trunk() override;

  bool has_room() const { return !retired_ && streams_.size() < kMaxStreams; }
  // Requires has_room(). `done` runs later, unless the trunk is destroyed before, and must start or destroy the stream.
  // Errors: Refused, by the other end; Timeout, which also retires the trunk; Unavailable, if the trunk has ended.
  void open(Duration timeout, Connected done);

 private:
  class Stream;
  enum class Frame : uint8_t { Open = 1, Accept, Data, Credit, End, Reset };
  struct Opening {
    std::unique_ptr<env::Connection> stream;
    Connected done;
    std::unique_ptr<env::Timer> timer;
  };

  void on_bytes(std::string_view bytes) override;
  void on_drained() override { schedule_flush(); }
  void on_closed(std::string_view reason) override;

  // Both return false if the other end has broken the protocol.
  bool take(Frame kind, uint32_t id, uint32_t count, std::string_view data);
  bool take_open(uint32_t id);
  void finish_opening(uint32_t id, const Result<>& result);
  Stream* find(uint32_t id) const;

  void send(Frame kind, uint32_t id, size_t count = 0);
  void schedule_flush();
  void flush();
  void retire();

  env::Loop& loop_;
  std::unique_ptr<env::Connection> connection_;  // null after the end
  Handlers handlers_;
  absl::btree_map<uint32_t, Stream*> streams_;
  absl::btree_map<uint32_t, Opening> openings_;
  uint32_t last_id_ = 0;
  std::string partial_;                   // the beginning of a frame
  std::string out_;                       // the frames of this turn
  std::vector<uint32_t> waiting_;         // streams with work for flush(), in turn
  std::vector<std::string_view> pieces_;  // room for Chain::peek()
  bool flush_scheduled_ = false;
  bool retired_ = false;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::proxy
