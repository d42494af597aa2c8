#include "simulation/verify/holding.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace witan::verify {
namespace {

std::string text_of_holding(const Holding& holding) {
  return fmt::format("{} with {} created at {}, granted at {}, token {} [{}, {}]", holding.holder,
                     printable(holding.key), holding.create_revision, holding.granted, holding.token,
                     describe(holding.from), describe(holding.until));
}

class HoldingChecker {
 public:
  HoldingChecker(const Truth& truth, const HoldingHistory& history)
      : truth_(truth), history_(history), in_order_(history.holdings) {
    std::ranges::sort(in_order_, {}, [](const Holding& one) { return std::tie(one.granted, one.from, one.holder); });
  }

  std::vector<Violation> run() {
    check_exclusive();
    check_tokens();
    for (const Holding& holding : in_order_) check_turn(holding);
    check_writes();
    for (const auto& [observer, tokens] : history_.observers) check_observer(observer, tokens);
    return findings_.take();
  }

 private:
  void check_exclusive() {
    std::vector<Holding> in_time = history_.holdings;
    std::ranges::sort(in_time, {}, [](const Holding& holding) { return std::pair(holding.from, holding.until); });
    const Holding* longest = nullptr;  // the holding that ends last so far
    for (const Holding& holding : in_time) {
      if (longest != nullptr && holding.from < longest->until) {
        findings_.add("exclusive", "two programs count on the lock at the same time",
                      {text_of_holding(*longest), text_of_holding(holding)});
      }
      if (longest == nullptr || holding.until > longest->until) longest = &holding;
    }
  }

  void check_tokens() {
    for (size_t i = 1; i < in_order_.size(); ++i) {
      if (in_order_[i].token > in_order_[i - 1].token) continue;
      findings_.add("token", "a later grant does not have a greater token",
                    {text_of_holding(in_order_[i - 1]), text_of_holding(in_order_[i])});
    }
  }

  void check_turn(const Holding& holding) {
    if (!truth_.has(holding.granted)) {
      findings_.add("turn", fmt::format("the lock was granted at revision {}, which does not exist", holding.granted),
                    {text_of_holding(holding)});
      return;
    }
    const auto queue = truth_.range(history_.prefix, end_of_prefix(history_.prefix), holding.granted);
    const auto first =
        std::ranges::min_element(queue, {}, [](const KeyVersion& key) { return key.version.create_revision; });
    if (first != queue.end() && first->key == holding.key &&
        first->version.create_revision == holding.create_revision) {
      return;
    }
    findings_.add("turn", "the lock was granted to a key that is not the first one in the queue",
                  {text_of_holding(holding), first == queue.end()
                                                 ? "the queue is empty"
                                                 : fmt::format("first is {}, created at {}", printable(first->key),
                                                               first->version.create_revision)});
  }

  void check_writes() {
    std::map<std::string, size_t> writers;  // values -> index in in_order_
    for (size_t i = 0; i < in_order_.size(); ++i) {
      for (const std::string& value : in_order_[i].values) writers.emplace(value, i);
    }
    for (int64_t revision = 2; revision <= truth_.revision(); ++revision) {
      for (const Change& change : truth_.changes(revision)) {
        if (change.key != history_.protected_key || !change.after) continue;
        const auto writer = writers.find(change.after->value);
        if (writer != writers.end()) check_write(revision, writer->second);
      }
    }
  }

  void check_write(int64_t revision, size_t writer) {
    if (writer + 1 == in_order_.size() || revision < in_order_[writer + 1].granted) return;
    findings_.add("fenced",
                  fmt::format("a former holder's write took effect at revision {}, after the next grant", revision),
                  {text_of_holding(in_order_[writer]), text_of_holding(in_order_[writer + 1])});
  }

  void check_observer(const std::string& observer, const std::vector<int64_t>& tokens) {
    for (size_t i = 1; i < tokens.size(); ++i) {
      if (tokens[i] >= tokens[i - 1]) continue;
      findings_.add("observed", fmt::format("{} reported the leader with token {} after the one with token {}",
                                            observer, tokens[i], tokens[i - 1]));
    }
  }

  const Truth& truth_;
  const HoldingHistory& history_;
  std::vector<Holding> in_order_;  // of the grants
  Findings findings_;
};

}  // namespace

std::vector<Violation> check_holdings(const Truth& truth, const HoldingHistory& history) {
  return HoldingChecker(truth, history).run();
}

std::vector<Violation> check_local_deadlines(const std::map<int64_t, Instant>& held,
                                             const std::map<int64_t, Instant>& ended) {
  Findings findings;
  for (const auto& [lease, until] : held) {
    const auto end = ended.find(lease);
    if (end == ended.end() || until <= end->second) continue;
    findings.add("outlived", fmt::format("a program counted on lease {} until {}, but the lease ended at {}", lease,
                                         describe(until), describe(end->second)));
  }
  return findings.take();
}

}  // namespace witan::verify
