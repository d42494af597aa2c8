// QueueRule: decides when an attempt in a Queue gets its place. The Queue does the rest: it creates and deletes the
// key, retries requests, and enters again after the loss of a lease.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "client/connection/messages.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"

namespace witan::client {

// The keys of one recipe. The prefix names the kind of the recipe, its version and its limit, so the keys of a program
// that disagrees on one of them are foreign keys.
struct KeyFamily {
  std::string name{};         // given by the user
  std::string prefix{};       // "<name>/<kind>/"; empty: no key below "<name>/" is foreign
  std::string description{};  // for errors: "a semaphore with 3 permits"
};

// Returns the reads that find a key below "<name>/" without the family's prefix.
std::vector<RangeRequest> foreign_ranges(const KeyFamily& family);
// Refused unless `kv` has the family's prefix, and has the lease that its key names.
Result<> check_family(const KeyFamily& family, const KeyValue& kv);
// The errors name the key and say what to do.
Error foreign_key(const KeyFamily& family, const KeyValue& kv);
Error leaseless_key(const std::string& name, const KeyValue& kv);

// The attempt gets its place.
struct Granted {
  Revision token = 0;  // becomes Place::granted; 0: the revision of the read
};
// The attempt watches a key or a range, and is judged again after an event that `wakes` accepts.
struct Blocked {
  std::string key;
  std::string range_end{};
  Function<bool(const Event&)> wakes;
};
// TxnRequest: the attempt sends the request and is judged again, whatever the outcome. Compares must make a late or
// repeated execution harmless.
using Verdict = std::variant<Granted, Blocked, TxnRequest>;

Blocked until_deleted(std::string key);
Blocked until_changed(std::string key);

struct QueueRule {
  KeyFamily family{};
  std::string stem{};             // the attempt's key is "<stem><lease in hexadecimal>-<slot>"
  std::string rivals{};           // the prefix of the keys that `judge` receives
  int64_t depth = 1;              // `judge` receives that many keys, if they exist, and perhaps one more
  bool announces = false;         // the attempt puts its key again after a grant, unless the creation showed the grant
  bool follows_releases = false;  // the key is created after Queue::after_releases()
  std::string obstacle{};         // the reason of a Timeout
  // `ahead` has the rivals that were created before `own`, from the newest on. Values are left out. An error ends the
  // attempt.
  Function<Result<Verdict>(const KeyValue& own, std::span<const KeyValue> ahead)> judge{};
};

}  // namespace witan::client
