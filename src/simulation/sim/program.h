// Program: a simulated process that uses the C++ client library, and records what the library tells it. The checkers
// of src/simulation/verify compare the records with the history of the cluster.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/election.h"
#include "client/connection/mutex.h"
#include "client/connection/session.h"
#include "client/connection/watch.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "simulation/sim/channel.h"
#include "simulation/sim/history.h"
#include "simulation/verify/truth.h"

namespace witan::sim {

struct ProgramOptions {
  std::string name;  // unique in the world
  int number = 0;    // of the client in the history of calls
  std::vector<env::Address> members;
  Duration ttl = seconds(10);  // of the session
};

// All callbacks run on the loop of the process.
class Program {
 public:
  // `channel` is the process. It and `history` must outlive the program.
  Program(Scheduler& scheduler, Channel& channel, History& history, ProgramOptions options, Rng rng);
  ~Program();
  Program(const Program&) = delete;
  Program& operator=(const Program&) = delete;

  // ---- Locks and elections
  enum class Recipe : uint8_t { Lock, Election };
  static constexpr Duration kForever = Duration::max();
  // Waits for the lock or the leadership `name` below kLibraryPrefix, for `patience` at most.
  client::Ticket enter(Recipe recipe, const std::string& name, Duration patience,
                       Function<void(Result<client::Ticket>)> done);
  // Whether the library says that the program still holds what it got with this ticket.
  bool holds(client::Ticket ticket) const;
  // Writes the key that the lock protects, in a transaction that is fenced. `done` gets whether the transaction
  // certainly committed.
  void write(client::Ticket ticket, Function<void(bool)> done);
  // Replaces the value of a leadership.
  void proclaim(client::Ticket ticket);
  // Releases, or gives up an attempt. `left` runs when the key in the queue is certainly gone.
  void leave(client::Ticket ticket, Function<void()> left);
  // Observes the leaders of the election `name` from now on.
  void observe(const std::string& name);

  // ---- Keys
  // Writes a unique value. `done` gets the outcome.
  void put(const std::string& key, Function<void(verify::CallOutcome)> done);
  // Watches the keys that start with `prefix` from now on.
  void follow(const std::string& prefix);

  // Ends the session.
  void close() { session_.close(); }
  // Returns "" if the session is closed, its keys are gone, and all watches have delivered all changes; otherwise a
  // description of what is missing.
  std::string unfinished(const verify::Truth& truth) const;

  void pause(Duration span) { channel_.pause(span); }

  // ---- For the classes that record other recipes
  // How often a program is asked what it holds, also while its process is paused.
  static constexpr Duration kSampling = milliseconds(10);
  client::Api& api() { return api_; }
  client::Session& session() { return session_; }
  Scheduler& scheduler() { return scheduler_; }
  History& history() { return history_; }
  Instant now() const { return scheduler_.now(); }  // the world's time
  std::string unique_value() { return options_.name + "-" + std::to_string(++written_); }
  MachineId machine() const { return channel_.machine(); }
  const std::string& name() const { return options_.name; }

 private:
  struct Held {
    std::string name;  // of the lock or election
    size_t index = 0;  // in HoldingHistory::holdings
    client::Place place;
  };
  struct Follower {
    std::string prefix;
    verify::Feed* feed = nullptr;
    std::unique_ptr<client::Watch> watch;
    std::string error;  // of a watch that the servers refused
  };

  verify::Holding& record_of(const Held& held) { return history_.holdings.at(held.name).holdings[held.index]; }
  verify::HoldingHistory& queue_of(const std::string& name);
  void on_granted(Recipe recipe, const std::string& name, const client::Place& place);
  void sample();
  void start(Follower& follower);

  Scheduler& scheduler_;
  Channel& channel_;
  History& history_;
  const ProgramOptions options_;
  client::Api api_;
  client::Session session_;
  std::map<client::Ticket, Held> held_;
  std::vector<std::unique_ptr<client::Observer>> observers_;
  std::map<std::string, bool> reports_leader_;  // by observer: whether it has reported a leader last
  std::vector<std::unique_ptr<Follower>> followers_;
  uint64_t written_ = 0;
  Guard guard_;
};

}  // namespace witan::sim
