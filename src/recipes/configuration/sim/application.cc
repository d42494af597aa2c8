// Followers that accept each version, and an operator who pushes one version after the other.
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "recipes/configuration/follower.h"
#include "recipes/configuration/push.h"
#include "recipes/configuration/sim/record.h"
#include "simulation/sim/changes/application.h"

namespace witan::sim::changes {
namespace {

class HealthyFollower final : public Instance {
 public:
  // `demanded` is the lowest version that the program should use; 0 while there is none yet.
  HealthyFollower(Site site, const int64_t& demanded)
      : Instance(std::move(site)), demanded_(demanded),
        follower_(site_.session, simulated_config_keys(), {.name = site_.id, .token = site_.rng.next()}, handlers()) {}

  std::string missing(const std::set<std::string>& /*running*/) const override {
    return in_use_ >= demanded_ ? "" : fmt::format("uses version {} in place of {}", in_use_, demanded_);
  }

 private:
  configuration::Follower::Handlers handlers() {
    configuration::Follower::Handlers made;
    made.parse = [this](const Blob&, auto done) -> Result<> {
      after(milliseconds(20), [done = std::move(done)]() mutable { done(configuration::Parsed()); });
      return {};
    };
    made.use = [this](const configuration::Version& version, bool) { in_use_ = version.id.number; };
    made.on_readiness = [](const Result<>&) {};
    return made;
  }

  const int64_t& demanded_;
  int64_t in_use_ = 0;
  configuration::Follower follower_;
};

class Followers final : public Application {
 public:
  explicit Followers(Rng rng) : rng_(rng) {}

  std::unique_ptr<Instance> start(Site site) override {
    return std::make_unique<HealthyFollower>(std::move(site), demanded_);
  }

  void operate(client::Api& api) override {
    if (is_pushing_ || (!rng_.chance(1, 4) && demanded_ != 0)) return;
    is_pushing_ = true;
    configuration::PushRequest request{.bytes = std::to_string(rng_.next()),
                                       .canary_percent = rng_.chance(1, 3) ? 50 : 0,
                                       .canary_time = milliseconds(300),
                                       .patience = seconds(10)};
    push_.emplace(api, simulated_config_keys(), std::move(request), nullptr,
                  [this, demand = demands_](const configuration::PushEnd& end) {
                    is_pushing_ = false;
                    if (end.outcome && demand == demands_ && demanded_ == 0) demanded_ = end.version.number;
                  });
  }

  void demand_work() override {
    ++demands_;
    demanded_ = 0;
  }
  std::string missing(const verify::Truth& /*truth*/, size_t /*programs*/) const override {
    return demanded_ == 0 ? "a push that succeeds" : "";
  }
  void close() override { push_.reset(); }

 private:
  Rng rng_;
  std::optional<configuration::Push> push_;
  bool is_pushing_ = false;
  int demands_ = 0;
  int64_t demanded_ = 0;  // the first version that was pushed after the last demand
};

}  // namespace

std::unique_ptr<Application> make_followers(Rng rng) { return std::make_unique<Followers>(rng); }

}  // namespace witan::sim::changes
