// The keys, messages and statuses of a group of messengers (docs/internals/formats/messages.md, messaging.proto). In
// this module, a member is a program in the group, not a server of the cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/messages.h"
#include "foundation/base/blob.h"
#include "foundation/base/result.h"
#include "foundation/wire/grpc.h"
#include "services/inventory/recipe_keys.h"

namespace witan::messaging {

using client::LeaseId;
using client::Revision;

inline constexpr std::string_view kCallPath = "/witan.messaging.v1.Messenger/Call";
inline constexpr size_t kMaxName = 255;  // bytes of a group's name, an id, a method or a topic
// Other implementations of gRPC accept messages of 4 MiB by default, which leaves room for the names.
inline constexpr size_t kMaxMessage = size_t{4} << 20;
inline constexpr size_t kMaxBody = 4'000'000;
inline constexpr size_t kMaxBroadcast = size_t{256} << 10;
inline constexpr size_t kMaxBroadcastsPerValue = 1000;
// The memory of a call or event without its body, as the limits of queues count it.
inline constexpr size_t kOverhead = 1024;

// Errors: Invalid, which names `what` ("method").
Result<> check_name(std::string_view what, std::string_view name);
Result<> check_size(std::string_view what, size_t size, size_t most);

// ---- Keys ---------------------------------------------------------------------------------------

class Keys {
 public:
  explicit Keys(const std::string& group)
      : members_(group + "/"), own_(group + std::string(inventory::messaging::kRoot)) {}

  // The range of all keys. It is one range, because '.' is the byte before '/'.
  const std::string& begin() const { return own_; }
  std::string end() const { return client::prefix_end(members_); }
  // The keys between these two prefixes belong to others.
  std::vector<std::string> prefixes() const { return {own_, members_}; }

  std::string member(LeaseId lease) const;  // the key of client::Group
  std::string id(std::string_view id) const;
  std::string ticket(std::string_view nonce) const;
  std::string sender(LeaseId lease) const;

  // The inverse functions return nothing for other keys.
  std::optional<LeaseId> lease_of_member(std::string_view key) const;
  std::optional<std::string_view> id_of(std::string_view key) const;
  bool is_sender(std::string_view key) const;

 private:
  std::string members_;
  std::string own_;
};

// Rendezvous hashing: a key belongs to the member with the highest rank(hash_of(id), hash_of(key)).
uint64_t hash_of(std::string_view text);
uint64_t rank(uint64_t id_hash, uint64_t key_hash);

// ---- Messages. After decode(), the views point into the bytes -----------------------------------

struct CallRequest {
  std::string_view group;
  std::string_view to;
  std::string_view method;
  std::string_view body;
  std::string_view sender;
};
struct CallReply {
  std::string_view body;
};
struct Broadcasts {
  struct Message {
    std::string_view topic;
    std::string_view body;
  };
  std::string_view sender;
  std::vector<Message> messages;
  uint64_t nonce = 0;
};

// Defined for the three messages above.
template <class Message>
Blob encode(const Message& message);
template <class Message>
[[nodiscard]] bool decode(std::string_view bytes, Message& message);

// ---- Statuses -----------------------------------------------------------------------------------

// The knowledge of a caller about a call.
enum class Fate : uint8_t {
  Ran,      // the handler has returned a reply or an error
  NotRun,   // and never will
  Unknown,  // perhaps run
};

struct Outcome {
  Fate fate = Fate::Unknown;
  Result<std::string> result;
};

struct Status {
  wire::GrpcStatus code = wire::GrpcStatus::Unknown;
  std::string message;
};

// `fate` is Ran or NotRun. A long message is cut.
Status status_of(Fate fate, const Error& error);
// The outcome of a call that ended with another status than Ok. The message continues a sentence about the member.
Outcome outcome_of(const Status& status);

}  // namespace witan::messaging
