#include "core/peer/codec.h"

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/coding.h"
#include "foundation/base/message_codec.h"

namespace witan::peer {
namespace {

constexpr std::string_view kMagic = "witan-peer";
constexpr uint64_t kLatestClock = uint64_t{1} << 48;  // in the year 10889
constexpr uint32_t kCallPayload = 3;
constexpr uint32_t kReplyPayload = 2;

// The fields that every raft message has.
struct SenderFields {
  uint64_t clock_ms = 0;
  raft::Levels levels;
  raft::Report report;
};
template <class M>
struct Clocked {
  SenderFields& sender;
  M& message;
};
struct GreetingFields {
  std::string_view magic;
  uint64_t purpose = 0;
  std::string reached_at;
  Hello hello;
};
struct OfferFields {
  SnapshotOffer offer;
  std::string configuration;
  std::string terms;
};

// The fields of all payloads (docs/internals/formats/peer.md).
struct PeerFormat : MessageFormat {
  template <class M>
  static void fields(auto& v, const Clocked<M>& m) {
    v.field(8, m.sender.report.applied);
    v.field(9, m.sender.report.has_slow_disk);
    v.field(10, m.sender.report.needs_leader_for_quorum);
    v.field(11, m.sender.report.complains);
    v.field(12, m.sender.report.avoids_leading);
    v.field(13, m.sender.levels.limit);
    v.field(14, m.sender.levels.first);
    v.field(15, m.sender.clock_ms);
    v.field(16, m.sender.report.knows_clocks);
    v.field(17, m.sender.report.clock_error_ms);
    fields(v, m.message);
  }
  static void fields(auto& v, Is<raft::VoteRequest> auto& m) {
    v.field(1, m.term);
    v.field(2, m.pre);
    v.field(3, m.last_index);
    v.field(4, m.last_term);
    v.field(5, m.leadership_transfer);
  }
  static void fields(auto& v, Is<raft::VoteReply> auto& m) {
    v.field(1, m.term);
    v.field(2, m.pre);
    v.field(3, m.granted);
  }
  static void fields(auto& v, Is<raft::AppendRequest> auto& m) {
    v.field(1, m.term);
    v.field(2, m.prev_index);
    v.field(3, m.prev_term);
    v.field(4, m.commit);
    v.field(5, m.entries);
  }
  static void fields(auto& v, Is<raft::Entry> auto& m) {
    v.field(1, m.term);
    v.field(2, m.index);
    v.field(3, m.kind, raft::EntryKind::Empty);
    v.field(4, m.data);
  }
  static void fields(auto& v, Is<raft::AppendReply> auto& m) {
    v.field(1, m.term);
    v.field(2, m.accepted);
    v.field(3, m.match);
    v.field(4, m.rejected);
    v.field(5, m.hint);
    v.field(6, m.hint_term);
  }
  static void fields(auto& v, Is<raft::Heartbeat> auto& m) {
    v.field(1, m.term);
    v.field(2, m.commit);
    v.field(3, m.round);
    v.field(4, m.commit_term);
  }
  static void fields(auto& v, Is<raft::HeartbeatReply> auto& m) {
    v.field(1, m.term);
    v.field(2, m.round);
  }
  static void fields(auto& v, Is<raft::SnapshotReply> auto& m) {
    v.field(1, m.term);
    v.field(2, m.accepted);
    v.field(3, m.index);
  }
  static void fields(auto& v, Is<raft::TimeoutNow> auto& m) { v.field(1, m.term); }

  static void fields(auto& v, Is<GreetingFields> auto& m) {
    v.field(1, m.magic);
    v.field(2, m.hello.min_protocol);
    v.field(3, m.hello.max_protocol);
    v.field(4, m.hello.feature_level);
    v.field(5, m.purpose);
    v.fixed64(6, m.hello.cluster_id);
    v.fixed64(7, m.hello.member);
    v.fixed64(8, m.hello.target);
    v.field(9, m.hello.directory_uuid);
    v.field(10, m.reached_at);
    v.field(11, m.hello.incarnation);
  }
  static void fields(auto& v, Is<CallFrame> auto& m) {
    v.field(1, m.id);
    v.field(2, m.kind, UINT8_MAX);
    v.field(kCallPayload, m.payload);
  }
  static void fields(auto& v, Is<ReplyFrame> auto& m) {
    v.field(1, m.id);
    v.field(kReplyPayload, m.payload);
  }
  static void fields(auto& v, Is<NoReplyFrame> auto& m) {
    v.field(1, m.id);
    v.field(2, m.acted);
    v.field(3, m.message);
  }
  static void fields(auto& v, Is<OfferFields> auto& m) {
    v.field(1, m.offer.term);
    v.field(2, m.offer.meta.index);
    v.field(3, m.offer.meta.term);
    v.field(4, m.configuration);
    v.field(5, m.offer.size);
    v.field(6, m.terms);
  }
  // SnapshotAck and SnapshotDone.
  static void fields(auto& v, Is<uint64_t> auto& written) { v.field(1, written); }
  static void fields(auto& v, Is<std::string> auto& problem) { v.field(1, problem); }

  using MessageFormat::valid;
  // Log entries never have term or index 0. Requiring both also bounds the number of entries in a frame.
  static bool valid(const raft::Entry& m) { return m.term.value != 0 && m.index.value != 0; }
};
using PeerCodec = MessageCodec<PeerFormat>;

// Writes a message to a Chain, which shares the data of large entries.
class ChainSink {
 public:
  ChainSink(Chain& out, const std::vector<size_t>& lengths) : out_(out), lengths_(lengths) {}
  ~ChainSink() { flush(); }
  ChainSink(const ChainSink&) = delete;
  ChainSink& operator=(const ChainSink&) = delete;

  void kind(size_t index) { text_.push_back(static_cast<char>(index + 1)); }
  void varint(uint32_t field, uint64_t v) { FieldWriter(text_).uint_always(field, v); }
  void bytes(uint32_t field, const Blob& data) {
    length(field, data.size());
    if (data.size() < Chain::kShareFrom) {
      text_.append(data.view());
    } else {
      flush();
      out_.append(data);
    }
  }
  template <class Body>
  void message(uint32_t field, Body&& body) {
    length(field, lengths_[next_++]);
    body();
  }

 private:
  void length(uint32_t field, size_t size) {
    put_varint(text_, uint64_t{field} << 3 | static_cast<uint64_t>(WireType::Bytes));
    put_varint(text_, size);
  }
  void flush() {
    out_.append(text_);
    text_.clear();
  }

  Chain& out_;
  const std::vector<size_t>& lengths_;
  size_t next_ = 0;
  std::string text_;  // bytes that are not in the chain yet
};

template <class M>
Result<raft::Message> read_message(std::string_view bytes, SenderFields& sender) {
  M message;
  Clocked<M> clocked{sender, message};
  if (!PeerCodec::decode(bytes, clocked)) return fail(Code::Corrupt, "a raft message with invalid fields");
  return raft::Message(std::move(message));
}

template <size_t... I>
Result<raft::Message> read_message_of(size_t kind, std::string_view bytes, SenderFields& sender,
                                      std::index_sequence<I...>) {
  using Read = Result<raft::Message> (*)(std::string_view, SenderFields&);
  static constexpr Read kReaders[] = {&read_message<std::variant_alternative_t<I, raft::Message>>...};
  return kReaders[kind](bytes, sender);
}

// The order of raft::Message's alternatives is part of the protocol: the number of a message is its position, counted
// from 1.
static_assert(std::is_same_v<std::variant_alternative_t<0, raft::Message>, raft::VoteRequest>);
static_assert(std::is_same_v<std::variant_alternative_t<1, raft::Message>, raft::VoteReply>);
static_assert(std::is_same_v<std::variant_alternative_t<2, raft::Message>, raft::AppendRequest>);
static_assert(std::is_same_v<std::variant_alternative_t<3, raft::Message>, raft::AppendReply>);
static_assert(std::is_same_v<std::variant_alternative_t<4, raft::Message>, raft::Heartbeat>);
static_assert(std::is_same_v<std::variant_alternative_t<5, raft::Message>, raft::HeartbeatReply>);
static_assert(std::is_same_v<std::variant_alternative_t<6, raft::Message>, raft::SnapshotReply>);
static_assert(std::is_same_v<std::variant_alternative_t<7, raft::Message>, raft::TimeoutNow>);

template <class M>
std::string encoded(const M& m) {
  return std::string(PeerCodec::encode(m).view());
}

template <class M>
Result<M> decoded(std::string_view bytes, std::string_view what) {
  M m{};
  if (!PeerCodec::decode(bytes, m)) return fail(Code::Corrupt, fmt::format("{} with invalid fields", what));
  return m;
}

// Appends the payload as the last field of a frame. The payload is shared and not copied, and written even if empty.
template <class Frame>
Chain with_payload(const Frame& frame, uint32_t field, const Blob& payload) {
  std::string head = encoded(frame);
  put_varint(head, uint64_t{field} << 3 | static_cast<uint64_t>(WireType::Bytes));
  put_varint(head, payload.size());
  Chain out;
  out.append(head);
  out.append(payload);
  return out;
}

}  // namespace

Chain encode(const raft::Message& message, WallTime clock, raft::Levels levels, const raft::Report& report) {
  SenderFields sender{
      .clock_ms = static_cast<uint64_t>(std::max<int64_t>(clock.ms, 0)), .levels = levels, .report = report};
  Chain out;
  std::visit(
      [&]<class M>(const M& m) {
        const Clocked<const M> clocked{sender, m};
        const MessageSizer sizes = PeerCodec::measure(clocked);
        ChainSink sink(out, sizes.lengths());
        sink.kind(message.index());
        PeerCodec::write(clocked, sink);
      },
      message);
  return out;
}

Result<raft::Message> decode_message(std::string_view bytes, WallTime* clock, raft::Levels* levels,
                                     raft::Report* report) {
  constexpr size_t kKinds = std::variant_size_v<raft::Message>;
  const size_t kind = bytes.empty() ? 0 : static_cast<uint8_t>(bytes[0]);
  if (kind < 1 || kind > kKinds) return fail(Code::Corrupt, fmt::format("a raft message of unknown kind {}", kind));
  SenderFields sender;
  auto message = read_message_of(kind - 1, bytes.substr(1), sender, std::make_index_sequence<kKinds>());
  // Limits the value, so that calculations with it cannot overflow.
  if (clock != nullptr) clock->ms = static_cast<int64_t>(std::min(sender.clock_ms, kLatestClock));
  if (levels != nullptr) *levels = sender.levels;
  if (report != nullptr) *report = sender.report;
  return message;
}

bool is_reply(const raft::Message& message) {
  return std::holds_alternative<raft::VoteReply>(message) || std::holds_alternative<raft::AppendReply>(message) ||
         std::holds_alternative<raft::HeartbeatReply>(message) || std::holds_alternative<raft::SnapshotReply>(message);
}

std::string encode(const Greeting& greeting) {
  const std::optional<env::Address>& reached_at = greeting.hello.reached_at;
  return encoded(GreetingFields{.magic = kMagic,
                                .purpose = static_cast<uint64_t>(greeting.purpose),
                                .reached_at = reached_at ? reached_at->text() : std::string(),
                                .hello = greeting.hello});
}

Result<Greeting> decode_greeting(std::string_view bytes) {
  GreetingFields in;
  if (!PeerCodec::decode(bytes, in) || in.magic != kMagic) {
    return fail(Code::Corrupt, "the data is not a Hello of a witan member");
  }
  if (in.purpose < 1 || in.purpose > static_cast<uint64_t>(Purpose::Join)) {
    return fail(Code::Corrupt, fmt::format("a Hello with the unknown purpose {}", in.purpose));
  }
  Greeting greeting{.purpose = static_cast<Purpose>(in.purpose), .hello = std::move(in.hello)};
  greeting.hello.directory_uuid = printable(greeting.hello.directory_uuid);
  if (auto address = env::parse_address(printable(in.reached_at))) greeting.hello.reached_at = std::move(*address);
  return greeting;
}

Chain encode_call(uint64_t id, uint8_t kind, const Blob& payload) {
  return with_payload(CallFrame{.id = id, .kind = kind, .payload = {}}, kCallPayload, payload);
}

Result<CallFrame> decode_call(std::string_view bytes) { return decoded<CallFrame>(bytes, "a call"); }

Chain encode_reply(uint64_t id, const Blob& payload) {
  return with_payload(ReplyFrame{.id = id, .payload = {}}, kReplyPayload, payload);
}

Result<ReplyFrame> decode_reply(std::string_view bytes) { return decoded<ReplyFrame>(bytes, "a reply"); }

std::string encode(const NoReplyFrame& frame) { return encoded(frame); }

Result<NoReplyFrame> decode_no_reply(std::string_view bytes) {
  auto frame = TRY(decoded<NoReplyFrame>(bytes, "the refusal of a call"));
  frame.message = printable(frame.message);
  return frame;
}

std::string encode(const SnapshotOffer& offer) {
  return encoded(OfferFields{
      .offer = offer, .configuration = raft::encode(offer.meta.configuration), .terms = offer.meta.terms.encode()});
}

Result<SnapshotOffer> decode_snapshot_offer(std::string_view bytes) {
  auto in = TRY(decoded<OfferFields>(bytes, "the offer of a snapshot"));
  in.offer.meta.configuration = TRY(raft::decode_configuration(in.configuration));
  in.offer.meta.terms = TRY(raft::TermSpans::decode(in.terms));
  return std::move(in.offer);
}

std::string encode_snapshot_ack(uint64_t written) { return encoded(written); }

Result<uint64_t> decode_snapshot_ack(std::string_view bytes) {
  return decoded<uint64_t>(bytes, "the acknowledgement of a snapshot's bytes");
}

std::string encode_snapshot_done(std::string_view problem) { return encoded(std::string(problem)); }

Result<std::string> decode_snapshot_done(std::string_view bytes) {
  const std::string problem = TRY(decoded<std::string>(bytes, "the end of a snapshot"));
  return printable(problem);
}

std::string printable(std::string_view text) {
  constexpr size_t kLongest = 1024;
  std::string out(text.substr(0, kLongest));
  for (char& c : out) {
    if (const auto u = static_cast<unsigned char>(c); u < 0x20 || u > 0x7e) c = '?';
  }
  return out;
}

}  // namespace witan::peer
