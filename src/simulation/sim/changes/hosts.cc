#include "simulation/sim/changes/hosts.h"

#include <optional>
#include <utility>

#include <fmt/format.h>

#include "simulation/sim/changes/fleet.h"

namespace witan::sim::changes {
namespace {

class FleetProcess : public Workload {
 public:
  FleetProcess(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("host{}", number), history, rng), fleet_(history.recipe_as<Fleet>()) {}

  void set_members(const std::vector<const Member*>& members) override {
    members_ = members;
    channel_.set_endpoints(endpoints(), Channel::Choice::InTurn);
  }

 protected:
  client::Api& api() {
    if (api_) return *api_;
    api_.emplace(channel_.loop(), channel_, endpoints(), Rng(rng_.next()));
    if (history_.program_user) api_->set_user(*history_.program_user);
    return *api_;
  }

  Fleet& fleet_;
  std::vector<const Member*> members_;
  std::optional<client::Api> api_;

 private:
  std::vector<env::Address> endpoints() const {
    std::vector<env::Address> addresses;
    addresses.reserve(members_.size());
    for (const Member* member : members_) addresses.push_back(member->client_address());
    return addresses;
  }
};

class FleetOperator final : public FleetProcess {
 public:
  FleetOperator(Context context, MachineId machine, int number, History& history, Rng rng)
      : FleetProcess(context, machine, number, history, rng) {
    fleet_.begin(context.plan.seed, now(), context.plan.fault_period);
  }
  ~FleetOperator() override { fleet_.application->close(); }

  void start() override {
    fleet_.operators_api = &api();
    operate();
  }
  std::string unfinished(const verify::Truth& truth) const override { return fleet_.advance(truth, now()); }

 private:
  void operate() {
    if (fleet_.phase == Fleet::Phase::Stopping) return fleet_.application->close();
    fleet_.application->operate(api());
    later(milliseconds(100), milliseconds(400), [this] { operate(); });
  }
};

// Runs one program as a supervisor does, and carries out its part of the change.
class FleetHost final : public FleetProcess {
 public:
  FleetHost(Context context, MachineId machine, int number, History& history, Rng rng)
      : FleetProcess(context, machine, number, history, rng), network_(context.network.at(machine)),
        is_survivor_(fleet_.hosts++ == 0), lag_(rng_.between(0, fleet_.spread.count())) {
    ++fleet_.unchanged_hosts;
    ++fleet_.wanted_programs;
  }

  void start() override { supervise(); }
  std::string unfinished(const verify::Truth& /*truth*/) const override { return ""; }

 private:
  enum class Step : uint8_t { Before, Stopping, CutOff, Changed };

  void supervise() {
    if (program_ && program_->has_ended()) end_program();
    if (step_ == Step::Before && now() - lag_ >= fleet_.change_at) begin_change();
    if (step_ == Step::Stopping && !program_) on_stopped();
    if (step_ == Step::CutOff && now() - fleet_.outage >= fleet_.change_at) set_cut_off(false);
    const bool stops = step_ == Step::Stopping || fleet_.phase == Fleet::Phase::Stopping;
    if (program_ && stops) program_->stop();
    if (!program_ && !stops && is_wanted_) start_program();
    later(milliseconds(20), milliseconds(200), [this] { supervise(); });
  }

  void begin_change() {
    switch (fleet_.change) {
      case Change::ScaleIn: return is_survivor_ ? end_change() : void(step_ = Step::Stopping);
      case Change::NewIds: return void(step_ = Step::Stopping);
      case Change::LongOutage: return set_cut_off(true);
      case Change::NoReturn: break;
    }
    if (is_survivor_ || rng_.chance(1, 4)) return end_change();
    end_program();
    api_.reset();  // a killed process sends nothing more, so its keys stay until its lease expires
    channel_.reconnect();
    ++ids_;
    ++disks_;
    if (rng_.chance(2, 3)) retire();
    end_change();
  }

  void on_stopped() {
    if (fleet_.change == Change::ScaleIn) {
      retire();
      return end_change();
    }
    ++ids_;
    if (rng_.chance(1, 2)) ++disks_;
    if (ids_ == kMostDeploys || rng_.chance(1, 2)) return end_change();
    step_ = Step::Before;
    lag_ = now() - fleet_.change_at + Duration(rng_.between(0, fleet_.spread.count()));
  }

  void set_cut_off(bool is_cut_off) {
    for (const Member* member : members_) {
      for (const auto& [from, to] : {std::pair(machine(), member->machine()), {member->machine(), machine()}}) {
        is_cut_off ? context_.network.block(from, to) : context_.network.unblock(from, to);
      }
    }
    is_cut_off ? void(step_ = Step::CutOff) : end_change();
  }

  void retire() {
    is_wanted_ = false;
    --fleet_.wanted_programs;
  }
  void end_change() {
    step_ = Step::Changed;
    --fleet_.unchanged_hosts;
  }

  std::string id() const { return fmt::format("{}-{}", name_, ids_); }
  void start_program() {
    if (!session_) session_.emplace(api(), client::SessionOptions{.ttl = seconds(rng_.between(2, 6))});
    program_ = fleet_.application->start({*session_, *network_, Network::host_of(machine()), id(),
                                          fmt::format("{}-disk{}", name_, disks_), Rng(rng_.next())});
    if (program_) fleet_.programs[id()] = program_.get();
  }
  void end_program() {
    fleet_.programs.erase(id());
    program_.reset();
    session_.reset();
  }

  static constexpr int kMostDeploys = 3;

  const std::unique_ptr<env::Network> network_;
  const bool is_survivor_;  // of each change
  Duration lag_;            // from Fleet::change_at to the next step of this host
  Step step_ = Step::Before;
  bool is_wanted_ = true;
  int ids_ = 0;
  int disks_ = 0;
  std::optional<client::Session> session_;
  std::unique_ptr<Instance> program_;
};

}  // namespace

std::unique_ptr<Workload> make_process(Context context, MachineId machine, int number, History& history, Rng rng) {
  if (history.recipe == nullptr) return std::make_unique<FleetOperator>(context, machine, number, history, rng);
  return std::make_unique<FleetHost>(context, machine, number, history, rng);
}

}  // namespace witan::sim::changes
