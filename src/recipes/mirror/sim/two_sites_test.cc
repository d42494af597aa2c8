// Failovers between two simulated clusters. A World has only one cluster, whose revisions must have no gaps.
#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "recipes/mirror/mirror.h"
#include "recipes/mirror/promotion.h"
#include "simulation/sim/channel.h"
#include "simulation/sim/datacenters/world.h"
#include "simulation/sim/member.h"

namespace witan::sim::two_sites_test {

constexpr const char* kLock = "/app/lock";
constexpr Duration kPatience = seconds(60);

class Unobserved final : public node::Observer {
 public:
  void applied(const raft::Entry&, const store::Store&, const store::ChangeBatchPtr&) override {}
  void replaced(raft::Index, const store::Store&) override {}
  void raft_status(const raft::Status&) override {}
  void configuration(const raft::Configuration&) override {}
};

// Two clusters with default options, and one process with a connection to each.
class TwoSites {
 public:
  struct Holding {
    int64_t token = 0;
    Instant since;
    Instant until;  // the holder counts on the lock until then, because its site is lost before the next renewal
  };

  explicit TwoSites(uint64_t seed) : plan_(datacenters::draw_plan(seed)) {
    for (const MachineId first : {1, 11}) {
      const std::vector<MachineId> machines{first, first + 1, first + 2};
      std::vector<env::Address> endpoints;
      for (const MachineId machine : machines) {
        Member& member =
            members_.emplace_back(context(), machine, node_options({}, machine, machines), observer_, Rng(rng_.next()));
        member.start();
        endpoints.push_back(member.client_address());
      }
      channels_.emplace_back(process_.loop(), *host_, Rng(rng_.next()));
      sites_.emplace_back(process_.loop(), channels_.back(), endpoints, Rng(rng_.next()));
    }
  }

  // Takes the lock with a random TTL after a random number of other writes.
  Holding take_lock(size_t site) {
    client::Api& api = sites_[site];
    for (int64_t left = rng_.between(0, 60); left > 0; --left) {
      await<client::PutResponse>([&](auto done) { api.put({.key = "/other"}, kPatience, done); });
    }
    const int64_t ttl_s = rng_.between(3, 20);
    const Instant renewed = scheduler_.now();
    const auto lease =
        await<client::LeaseGrantResponse>([&](auto done) { api.grant({.ttl = ttl_s}, kPatience, done); });
    const client::TxnRequest take{.compare = {client::Compare::version(kLock, client::CompareResult::Equal, 0)},
                                  .success = {{client::PutRequest{.key = kLock, .lease = lease.id}}}};
    const auto taken = await<client::TxnResponse>([&](auto done) { api.txn(take, kPatience, done); });
    EXPECT_TRUE(taken.succeeded) << "the copy of the source's lock has stayed";
    return {.token = taken.header.revision, .since = scheduler_.now(), .until = renewed + seconds(ttl_s)};
  }

  // Copies the keys to the other site, and promotes the copy while a member of that site is down.
  void fail_over(size_t from, mirror::Mode mode) {
    client::Api& destination = sites_[1 - from];
    std::optional<mirror::Mirror> running;
    await<void>([&](auto done) {
      running.emplace(sites_[from], destination, mirror::Options{.prefixes = {"/app/", "/app/"}, .mode = mode}, done,
                      Logger());
    });
    Member& victim = members_[(3 * (1 - from)) + rng_.below(3)];
    victim.kill();
    run_for(milliseconds(rng_.between(0, 2000)));
    const auto promote = [&](auto done) { mirror::promote(destination, {.prefix = "/app/", .id = rng_.next()}, done); };
    // A promotion may fail during an election, and the manual says to repeat it.
    Result<mirror::Promotion> promotion = attempt<mirror::Promotion>(promote);
    if (!promotion) promotion = attempt<mirror::Promotion>(promote);
    EXPECT_EQ(promotion.value().token_risk, "");
    victim.start();
  }

  void run_for(Duration span) {
    for (const Instant end = scheduler_.now() + span; scheduler_.step(end);) {
    }
  }

 private:
  Context context() { return {scheduler_, network_, plan_}; }

  template <class T, class Start>
  Result<T> attempt(Start start) {
    std::optional<Result<T>> result;
    process_.loop().post([&] { start([&result](Result<T> ended) { result = std::move(ended); }); });
    for (const Instant end = scheduler_.now() + 2 * kPatience; !result && scheduler_.step(end);) {
    }
    return std::move(result).value();
  }
  template <class T, class Start>
  T await(Start start) {
    return attempt<T>(std::move(start)).value();
  }

  const Plan plan_;
  Rng rng_ = Rng(plan_.seed).fork("two sites");
  Scheduler scheduler_{rng_.fork("scheduler"), plan_.random_order};
  Network network_{scheduler_, rng_.fork("network"), plan_.network};
  Unobserved observer_;
  std::deque<Member> members_;  // three for each site
  Channel process_{context(), 101, rng_.fork("process")};
  const std::unique_ptr<env::Network> host_ = network_.at(101);
  std::deque<client::Channel> channels_;
  std::deque<client::Api> sites_;
};

TEST(Mirror, LocksAndFencingTokensHoldAcrossFailoversAndFailbacks) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    TwoSites sites(seed);
    sites.run_for(seconds(10));
    TwoSites::Holding last = sites.take_lock(0);
    for (size_t turn = 0; turn < 3; ++turn) {
      const size_t from = turn % 2;
      sites.fail_over(from, turn == 0 ? mirror::Mode::Once : mirror::Mode::Failback);
      const TwoSites::Holding next = sites.take_lock(1 - from);
      EXPECT_GT(next.token, last.token) << "seed " << seed;
      EXPECT_GE(next.since, last.until) << "seed " << seed;
      last = next;
    }
  }
}

}  // namespace witan::sim::two_sites_test
