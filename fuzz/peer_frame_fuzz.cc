// Sends hostile bytes to the peer port. The first byte of the input selects the state of the connection (an unknown
// caller, or a connection of a known member) and how the bytes are cut; the rest is sent. Also checks that every
// decoded message encodes to bytes that decode to the same message.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/peer/codec.h"
#include "core/peer/frame.h"
#include "core/peer/testing/member.h"
#include "foundation/base/check.h"

namespace witan::peer {
namespace {

// Discards the bytes of a snapshot, one turn later.
class Drain final : public SnapshotSink {
 public:
  explicit Drain(testing::TestLoop& loop) : loop_(loop) {}
  void write(Blob, Function<void(Result<>)> done) override {
    loop_.post([done = std::move(done)]() mutable { done({}); });
  }
  void finish(Function<void(Result<>)> done) override {
    loop_.post([done = std::move(done)]() mutable { done({}); });
  }

 private:
  testing::TestLoop& loop_;
};

class Attacker final : public env::ConnectionHandler {
 public:
  void on_bytes(std::string_view) override {}
  void on_closed(std::string_view) override {}
};

void attack(uint8_t how, std::string_view bytes) {
  testing::TestLoop loop;
  testing::TestNetwork network(loop, how);
  testing::Member victim(loop, network, 1);
  victim.make_sink = [&](uint64_t) { return std::make_unique<Drain>(loop); };
  victim.answer_calls = (how & 4) != 0;
  victim.peers->set_members({{.id = MemberId(2), .addresses = {}, .directory_uuid = "dir-2"}});
  std::unique_ptr<env::Connection> connection;
  Attacker attacker;
  network.connect(loop, victim.address, seconds(1), [&](Result<std::unique_ptr<env::Connection>> made) {
    connection = std::move(*made);
    connection->start(attacker);
  });
  loop.run_until([&] { return connection != nullptr; });
  Chain out;
  if ((how & 8) != 0) {
    const Greeting greeting{
        .purpose = static_cast<Purpose>(1 + (how & 3)),
        .hello = {
            .cluster_id = testing::kCluster, .member = MemberId(2), .target = MemberId(1), .directory_uuid = "dir-2"}};
    out.append(make_frame(FrameType::Hello, encode(greeting)));
  }
  // Frames with valid checksums around the fuzzer's type, length and payload; otherwise raw bytes.
  while ((how & 16) != 0 && bytes.size() >= 2) {
    const size_t size = std::min<size_t>(static_cast<uint8_t>(bytes[1]), bytes.size() - 2);
    out.append(make_frame(static_cast<FrameType>(bytes[0]), bytes.substr(2, size)));
    bytes.remove_prefix(2 + size);
  }
  out.append(bytes);
  if ((how & 32) != 0) network.split_deliveries(5);
  connection->write(std::move(out));
  loop.run_for(milliseconds(20));
  victim.responders.clear();
  loop.run_for(milliseconds(20));
  connection.reset();
  loop.run_for(milliseconds(20));
  CHECK(network.open() == 0, "a connection outlived its end");
}

void round_trip(std::string_view bytes) {
  if (const auto message = decode_message(bytes)) {
    const std::string once = encode(*message).flatten();
    const auto again = decode_message(once);
    CHECK(again.has_value() && encode(*again).flatten() == once);
  }
  if (const auto greeting = decode_greeting(bytes)) {
    const std::string once = encode(*greeting);
    const auto again = decode_greeting(once);
    CHECK(again.has_value() && encode(*again) == once);
  }
  if (const auto offer = decode_snapshot_offer(bytes)) {
    const std::string once = encode(*offer);
    const auto again = decode_snapshot_offer(once);
    CHECK(again.has_value() && again->meta == offer->meta);
  }
}

}  // namespace
}  // namespace witan::peer

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string_view rest(reinterpret_cast<const char*>(data) + 1, size - 1);
  witan::peer::round_trip(rest);
  witan::peer::attack(data[0], rest);
  return 0;
}
