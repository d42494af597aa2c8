// The history of two linked datacenters with agents and proxies: the states that the members have applied, and the
// answers that callers have received. A right is a name. All intentions have the same destination.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "foundation/base/time.h"

namespace witan::verify::datacenters {

enum class Datacenter : uint8_t { Primary, Secondary };
using Names = std::set<std::string>;
// Maps a source, or "*", to true if the intention allows the source.
using Intentions = std::map<std::string, bool>;

struct Token {
  Names roles;   // the ids of the roles that the administrator has named, also of roles that were deleted since
  Names rights;  // without those of the roles
  Instant expires = Instant::never();
  bool local = false;
  Names compiled;  // the rights that the product derives from its own links
};

struct State {
  std::map<std::string, Token> tokens;  // by secret
  std::map<std::string, Names> roles;   // id -> rights
  Intentions intentions;
};

// The time in which a member could answer from a state.
struct Period {
  // In the place of a member: the newest state that any member of the datacenter has applied.
  static constexpr uint32_t kCommitted = 0;

  Datacenter datacenter = Datacenter::Primary;
  uint32_t member = kCommitted;
  Instant begin;
  Instant end = Instant::never();
  State state;
};

enum class Answer : uint8_t {
  None,  // no answer, or an error that is no final refusal
  Granted,
  Denied,  // the token lacks the right
  UnknownToken,
};

struct Read {
  uint32_t machine = 0;  // of the member or agent that the caller has asked
  bool at_agent = false;
  Datacenter datacenter = Datacenter::Primary;  // judges the token
  bool forwarded = false;                       // `machine` is in the other datacenter; requires `consistent`
  bool consistent = false;
  bool blocking = false;
  std::string token;
  std::string right;
  std::string path;
  Instant sent;
  Instant returned;
  Answer answer = Answer::None;
};

// An answer that a proxy has received to its request for the intentions.
struct Update {
  uint32_t proxy = 0;
  Instant received;
  Intentions intentions;
  bool refused = false;  // finally; then there are no intentions
};

// One byte that a program sends through two proxies to a service, on a new or an open connection.
struct Ping {
  std::string source;
  std::string source_token;  // of the source's proxy
  uint32_t proxy = 0;        // of the destination
  std::string proxy_token;
  Instant sent;
  Instant returned;
  bool echoed = false;
  Datacenter datacenter = Datacenter::Primary;  // of the destination
};

struct Crash {
  uint32_t machine = 0;
  Instant at;
};

// The reason why the primary lacks the replication token, whenever it does.
enum class TokenLoss : uint8_t {
  Revoked,    // deleted or expired
  TakenBack,  // by a restore
  Either,     // restores and deletions have mixed, and the secondary may have missed some of them
};

// Each list is in the order of its recording.
struct History {
  std::string replication_token;  // of the secondary
  std::vector<Period> periods;
  std::vector<Read> reads;
  std::vector<Update> updates;
  std::vector<Ping> pings;
  std::vector<Crash> crashes;  // of agents and proxies
  TokenLoss token_loss = TokenLoss::Revoked;
};

}  // namespace witan::verify::datacenters
