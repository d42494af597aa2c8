// SharedBodies: the compressed bodies that an agent has received lately, each expanded once for all its callers.
//
// A body is found only by its digest. The digest comes with the member's answer to a caller's own request, so the agent
// takes no decision about rights here.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "api/consul/reply.h"
#include "foundation/env/timer.h"
#include "foundation/wire/http1_client.h"

namespace witan::agent {

inline bool is_compressed(const wire::Http1Answer& answer) { return answer.header("content-encoding") == "gzip"; }
// Errors: Invalid; Exhausted, if the result does not fit into the budget.
Result<std::string> expand_body(std::string_view compressed, const env::MemoryBudget& budget);

class SharedBodies {
 public:
  // A reference follows its body at once, so this time covers only lost packets. A body stays for up to twice the time.
  static constexpr Duration kLifetime = seconds(1);
  static constexpr size_t kMaxBodies = 256;
  static constexpr size_t kMaxBytes = size_t{8} << 20;  // the newest body stays in any case

  SharedBodies(env::Loop& loop, env::MemoryBudget memory);

  // Returns the expanded body, in one piece that counts in the budget. `digest` is the body_digest() of `compressed`.
  // The errors are those of expand_body().
  Result<api::consul::EncodedPtr> add(const std::string& digest, std::string_view compressed);
  // Null if the body has not arrived, or was dropped.
  api::consul::EncodedPtr find(const std::string& digest) const;

 private:
  struct Entry {
    api::consul::EncodedPtr body;
    Instant received;  // for the last time
  };

  void drop_oldest();
  // Repeats itself while bodies are left.
  void drop_expired();

  env::Loop& loop_;
  const env::MemoryBudget memory_;
  std::map<std::string, Entry> bodies_;  // by digest
  size_t bytes_ = 0;
  env::Timer timer_{loop_};
};

}  // namespace witan::agent
