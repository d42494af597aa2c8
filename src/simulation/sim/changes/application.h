// Application: one recipe as a healthy application uses it, in a world with lasting changes (fleet.h).
//
// Unlike the programs of the recipe's own worlds, these have no bugs. So all work that stops is the recipe's fault.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/session.h"
#include "foundation/base/guard.h"
#include "foundation/base/rng.h"
#include "foundation/env/network.h"
#include "services/inventory/key_forms.h"
#include "simulation/verify/truth.h"

namespace witan::sim::changes {

// The surroundings that a program gets from its host. All references outlive the program.
struct Site {
  client::Session& session;
  env::Network& network;
  std::string host;  // the address of the machine
  std::string id;
  std::string disk;
  Rng rng;
};

// One program. Its destruction before has_ended() is a crash.
class Instance {
 public:
  virtual ~Instance() = default;
  // Begins an orderly end. May be called again.
  virtual void stop() { has_ended_ = true; }
  bool has_ended() const { return has_ended_; }

  // Forgets the work that the program has done so far.
  virtual void forget_work() {}
  // Describes what this program lacks, while the programs with the ids `running` run; "" if nothing.
  virtual std::string missing(const std::set<std::string>& running) const = 0;

 protected:
  explicit Instance(Site site) : site_(std::move(site)) {}
  client::Api& api() const { return site_.session.api(); }
  // Runs the task after a random time, unless the program is destroyed before.
  void after(Duration most, Task task);

  Site site_;
  bool has_ended_ = false;
  Guard guard_;
};

// The calls with an Api are those of the operator's process. The Api outlives all their requests.
class Application {
 public:
  virtual ~Application() = default;

  // Returns null while the application does not exist yet.
  virtual std::unique_ptr<Instance> start(Site site) = 0;
  // Creates the application, and gives it work. Called a few times a second until the world ends.
  virtual void operate(client::Api& /*api*/) {}
  // Asks for new work, which missing() then expects.
  virtual void demand_work() {}
  // Describes the demanded work that is not done, beyond Instance::missing(); "" if there is none.
  virtual std::string missing(const verify::Truth& /*truth*/, size_t /*programs*/) const { return ""; }
  // The same for the first piece of that work.
  virtual std::string missing_first(const verify::Truth& truth, size_t programs) const {
    return missing(truth, programs);
  }
  // The number of times that a program has begun work which a program had finished already.
  virtual size_t repetitions() const { return 0; }
  // The problems that `witan list` shows.
  virtual std::vector<std::string> problems(const verify::Truth& /*truth*/, WallTime /*now*/) const { return {}; }
  // Does what the manual advises for these problems.
  virtual void follow_advice(client::Api& /*api*/, const verify::Truth& /*truth*/) {}
  // Whether programs that stop in order may take the only copy of some data with them.
  virtual bool needs_drains() const { return false; }
  // Ends all that the operator has begun.
  virtual void close() {}
};

std::vector<verify::KeyVersion> keys_below(const verify::Truth& truth, const std::string& prefix);
// The problems of the recipe `name`, by the rules of `witan list`.
std::vector<std::string> listed_problems(const verify::Truth& truth, inventory::RecipeKind kind,
                                         const std::string& name, WallTime now);
// Describes the difference between the ids that a program sees and those that run; "" if they are equal.
std::string difference(const std::set<std::string>& seen, const std::set<std::string>& running);

std::unique_ptr<Application> make_coordination(Rng rng);  // a lock, an election and a group
std::unique_ptr<Application> make_discovery(Rng rng);
std::unique_ptr<Application> make_messengers(Rng rng);
std::unique_ptr<Application> make_workers(Rng rng);
std::unique_ptr<Application> make_followers(Rng rng);
std::unique_ptr<Application> make_participants(Rng rng);

// An application whose programs need no operator.
template <class Program>
class PlainApplication final : public Application {
 public:
  std::unique_ptr<Instance> start(Site site) override { return std::make_unique<Program>(std::move(site)); }
};

}  // namespace witan::sim::changes
