#include "recipes/messaging/format.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/message_codec.h"
#include "foundation/base/utf8.h"

namespace witan::messaging {
namespace {

using wire::GrpcStatus;

// Libraries and proxies produce most of gRPC's codes, too, so only these prefixes prove what the member has done.
constexpr std::string_view kRanPrefix = "failed: ";
constexpr std::string_view kNotRunPrefix = "did not run the call: ";
// wire::GrpcServerConnection refuses a request with this text before the request is complete.
constexpr std::string_view kUnfinishedText = "too many bytes of unfinished messages on one connection";
// Other implementations accept 8 KiB of trailers, and percent-encoding triples the size.
constexpr size_t kMaxStatusText = 2000;

using CodeRow = std::pair<Code, GrpcStatus>;
constexpr std::array kCodeRows = {
    CodeRow{Code::Invalid, GrpcStatus::InvalidArgument},
    CodeRow{Code::NotFound, GrpcStatus::NotFound},
    CodeRow{Code::Exists, GrpcStatus::AlreadyExists},
    CodeRow{Code::Refused, GrpcStatus::FailedPrecondition},
    CodeRow{Code::NotLeader, GrpcStatus::Aborted},
    CodeRow{Code::Unavailable, GrpcStatus::Unavailable},
    CodeRow{Code::Exhausted, GrpcStatus::ResourceExhausted},
    CodeRow{Code::OutOfRange, GrpcStatus::OutOfRange},
    CodeRow{Code::Timeout, GrpcStatus::DeadlineExceeded},
    CodeRow{Code::Unknown, GrpcStatus::Unknown},
    CodeRow{Code::Corrupt, GrpcStatus::DataLoss},
    CodeRow{Code::Io, GrpcStatus::Internal},
};

struct MessagingFormat : MessageFormat {
  static constexpr size_t kMaxElements = kMaxBroadcastsPerValue;

  static void fields(auto& v, Is<CallRequest> auto& m) {
    v.field(1, m.group);
    v.field(2, m.to);
    v.field(3, m.method);
    v.field(4, m.body);
    v.field(5, m.sender);
  }
  static void fields(auto& v, Is<CallReply> auto& m) { v.field(1, m.body); }
  static void fields(auto& v, Is<Broadcasts::Message> auto& m) {
    v.field(1, m.topic);
    v.field(2, m.body);
  }
  static void fields(auto& v, Is<Broadcasts> auto& m) {
    v.field(1, m.sender);
    v.field(2, m.messages);
    v.fixed64(3, m.nonce);
  }
};

constexpr std::string_view kIdFolder = inventory::messaging::kIds;
constexpr std::string_view kSenderFolder = "from/";

}  // namespace

Result<> check_name(std::string_view what, std::string_view name) {
  if (!name.empty() && name.size() <= kMaxName && is_utf8(name)) return {};
  return fail(Code::Invalid, fmt::format("the {} must be valid UTF-8 of 1 to {} bytes", what, kMaxName));
}

Result<> check_size(std::string_view what, size_t size, size_t most) {
  if (size <= most) return {};
  return fail(Code::Invalid, fmt::format("the {} has {} bytes, and the limit is {}: split it, or store it elsewhere",
                                         what, size, most));
}

std::string Keys::member(LeaseId lease) const { return fmt::format("{}{:x}", members_, lease); }
std::string Keys::id(std::string_view id) const { return fmt::format("{}{}{}", own_, kIdFolder, id); }
std::string Keys::ticket(std::string_view nonce) const { return fmt::format("{}ticket/{}", own_, nonce); }
std::string Keys::sender(LeaseId lease) const { return fmt::format("{}{}{:x}", own_, kSenderFolder, lease); }

std::optional<LeaseId> Keys::lease_of_member(std::string_view key) const {
  if (!key.starts_with(members_)) return std::nullopt;
  LeaseId lease = 0;
  std::from_chars(key.data() + members_.size(), key.data() + key.size(), lease, 16);
  return lease != 0 && key == member(lease) ? std::optional(lease) : std::nullopt;
}

std::optional<std::string_view> Keys::id_of(std::string_view key) const {
  if (!key.starts_with(own_) || !key.substr(own_.size()).starts_with(kIdFolder)) return std::nullopt;
  const std::string_view id = key.substr(own_.size() + kIdFolder.size());
  return check_name("id", id) ? std::optional(id) : std::nullopt;
}

bool Keys::is_sender(std::string_view key) const {
  return key.starts_with(own_) && key.substr(own_.size()).starts_with(kSenderFolder);
}

// FNV-1a
uint64_t hash_of(std::string_view text) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : text) hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  return hash;
}

// The finalizer of splitmix64. The factor keeps a key from having the rank 0 at the member of the same name.
uint64_t rank(uint64_t id_hash, uint64_t key_hash) {
  uint64_t mixed = id_hash * 0x9e3779b97f4a7c15 + key_hash;
  mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9;
  mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111eb;
  return mixed ^ (mixed >> 31);
}

template <class Message>
Blob encode(const Message& message) {
  return MessageCodec<MessagingFormat>::encode(message);
}
template <class Message>
bool decode(std::string_view bytes, Message& message) {
  return MessageCodec<MessagingFormat>::decode(bytes, message);
}
template Blob encode(const CallRequest&);
template Blob encode(const CallReply&);
template Blob encode(const Broadcasts&);
template bool decode(std::string_view, CallRequest&);
template bool decode(std::string_view, CallReply&);
template bool decode(std::string_view, Broadcasts&);

Status status_of(Fate fate, const Error& error) {
  CHECK(fate != Fate::Unknown, "a member knows whether it has run a call");
  const auto* row = std::ranges::find(kCodeRows, error.code, &CodeRow::first);
  return {
      .code = row == kCodeRows.end() ? GrpcStatus::Unknown : row->second,
      .message = std::string(fate == Fate::Ran ? kRanPrefix : kNotRunPrefix).append(error.message, 0, kMaxStatusText)};
}

Outcome outcome_of(const Status& status) {
  const auto* row = std::ranges::find(kCodeRows, status.code, &CodeRow::second);
  const Code code = row == kCodeRows.end() ? Code::Unknown : row->first;
  if (status.message.starts_with(kRanPrefix)) return {Fate::Ran, Error{code, status.message, Error::Kind::Handler}};
  if (status.message.starts_with(kNotRunPrefix)) return {Fate::NotRun, Error{code, status.message}};
  if (status.message == kUnfinishedText) return outcome_of(status_of(Fate::NotRun, {code, status.message}));
  if (status.code == GrpcStatus::Unimplemented) {
    return {Fate::NotRun, Error{Code::Unavailable, "is gone: another gRPC service has its port"}};
  }
  if (code == Code::Timeout) return {Fate::Unknown, Error{Code::Timeout, "gave no reply in time"}};
  return {Fate::Unknown, Error{Code::Unknown, fmt::format("ended the call with gRPC's status {}: {}",
                                                          static_cast<int>(status.code), status.message)}};
}

}  // namespace witan::messaging
