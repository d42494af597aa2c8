// GuardedLists: protects the clients of an agent from a sudden loss of many instances of a service, which is often a
// false alarm (docs/learn/guard.md). A *list* is the series of answers to one request, over HTTP or for DNS. Each list
// has a registry::InstanceGuard, which decides whether lost instances are *kept*: shown as healthy for a limited time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "api/consul/link/guard_facts.h"
#include "foundation/base/log.h"
#include "foundation/env/loop.h"
#include "services/registry/guard.h"

namespace witan::agent {

// One instance in an answer.
struct ListRow {
  std::string text;  // JSON
  bool is_leader = false;
};
using ListRows = std::multimap<std::string, ListRow>;  // by registry::instance_name()

// The indexes of one list for blocking queries. The end of the guard's time changes a list without a revision, and many
// clients ignore an answer whose index has not risen. So the agent may show a higher index than the member has given:
//
//   event                                    real  shown  changed
//   the member answers at 40                  40     40     40
//   the guard drops a kept instance           40     41     41     a client at 40 gets the new list at once
//   a client waits at 41                                           the member is asked to wait at 40
//   the member answers at 50, the same list   50     50     41
struct ListIndexes {
  // Takes an answer of a member, and returns the index for the client.
  int64_t on_answer(int64_t index, uint32_t body_checksum);
  // Returns the index at which the member should wait for a client that has `index`; 0 if the client lacks a change.
  int64_t for_member(int64_t index) const;

  int64_t real = 0;     // of the last answer
  int64_t shown = 0;    // >= real
  int64_t changed = 0;  // the first index that was shown with the present list
  uint32_t checksum = 0;
};

class GuardedLists {
 public:
  // Above these limits, the lists that were not asked for the longest time are forgotten.
  static constexpr size_t kMaxLists = 1024;
  static constexpr size_t kMaxBytes = size_t{32} << 20;

  struct List {
    registry::InstanceGuard guard;
    ListRows usable{};     // of the last answer
    std::string rights{};  // GuardFacts::rights of the last answer
    std::string sight{};   // GuardFacts::sight of that answer: the part of the rights that filters this list
    ListIndexes indexes{};
    Instant asked_until{};
    size_t bytes = 0;
  };

  // `loop` must outlive this object. A name of `services` that ends with '*' is a prefix.
  GuardedLists(env::Loop& loop, std::vector<std::string> services, const registry::GuardRule& rule, Logger log);

  bool guards(std::string_view service) const;
  // Notes a request that lasts until `until`. If nobody has asked during the guard's limit and window, the last answer
  // no longer counts, because its instances may have ended one by one.
  void on_request(const std::string& key, Instant until);
  // Null if there is none. Valid until the next other call.
  List* find(const std::string& key);
  // Puts the kept instances into the rows of an answer. Returns their number.
  size_t apply(const std::string& key, std::string_view service, const api::consul::GuardFacts& facts, ListRows& rows);
  // Ignores an unknown key.
  void forget(const std::string& key);
  // The lists that keep an instance now.
  size_t keeping() const;

 private:
  // Tells the list's guard about the changes since the last answer.
  void compare(List& list, const api::consul::GuardFacts& facts, const ListRows& rows) const;
  // Counts the memory of the list anew, and obeys the limits. May forget that list, too.
  void account(const std::string& key, List& list);

  env::Loop& loop_;
  const std::vector<std::string> services_;
  const registry::GuardRule rule_;
  const Logger log_;
  std::map<std::string, List> lists_;  // by the key of the request among the LastAnswers
  size_t bytes_ = 0;
};

}  // namespace witan::agent
