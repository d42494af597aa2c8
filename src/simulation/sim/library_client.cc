// LibraryClient: a process that uses the C++ client library. It takes locks, leads elections, writes fenced
// transactions and plain keys, increments a counter, is a member of a group, and has a watch and a cache.
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "simulation/sim/program.h"
#include "simulation/sim/recorded_recipes.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

// The number of locks and leaderships that a program uses at the same time. They share a session.
constexpr int kHands = 2;

class LibraryClient final : public Workload {
 public:
  LibraryClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("program{}", number), history, std::move(rng)), number_(number) {}

  void set_members(const std::vector<const Member*>& members) override {
    std::vector<env::Address> endpoints;
    for (const Member* member : members) endpoints.push_back(member->client_address());
    if (program_) return channel_.set_endpoints(std::move(endpoints), Channel::Choice::InTurn);
    ProgramOptions options{.name = name_, .number = number_, .members = std::move(endpoints), .ttl = draw_ttl()};
    program_.emplace(context_.scheduler, channel_, history_, std::move(options), rng_.fork("program"));
  }

  void start() override {
    program_->follow(std::string(rng_.chance(1, 2) ? kKeyPrefix : kLibraryPrefix));
    program_->observe(kElection);
    counter_.emplace(*program_, "counter");
    if (rng_.chance(1, 2)) cache_.emplace(*program_, std::string(kKeyPrefix));
    if (rng_.chance(1, 2)) group_.emplace(*program_, "group", draw_ttl());
    for (int hand = 0; hand < kHands; ++hand) take_later();
    put_later();
    count_later();
  }
  void stop() override {
    Workload::stop();
    close_if_idle();
  }
  std::string unfinished(const verify::Truth& truth) const override {
    std::string missing = busy_ > 0 ? fmt::format("{}: {} locks or writes", name_, busy_) : program_->unfinished(truth);
    if (missing.empty() && cache_) missing = cache_->unfinished(truth);
    if (missing.empty() && group_) missing = group_->unfinished(truth);
    return missing;
  }

 private:
  static constexpr const char* kElection = "election";

  Duration draw_ttl() { return seconds(rng_.chance(1, 3) ? 10 : rng_.between(2, 5)); }
  void close_if_idle() {
    if (!stopping_ || busy_ > 0) return;
    program_->close();
    if (group_) group_->leave();
  }
  void begin() { ++busy_; }
  void end() {
    --busy_;
    close_if_idle();
  }

  // ---- One hand: take_later(), act() until the writes are done or the lock is lost, then let_go()
  void take_later() {
    later(milliseconds(5), milliseconds(600), [this] {
      if (!stopping_) take();
    });
  }
  void take() {
    begin();
    const bool leads = rng_.chance(1, 3);
    const std::string name = leads ? kElection : fmt::format("lock/{}", rng_.below(2));
    Duration patience = Program::kForever;
    if (rng_.chance(1, 4)) patience = milliseconds(rng_.chance(1, 3) ? 0 : rng_.between(1, 1500));
    program_->enter(leads ? Program::Recipe::Election : Program::Recipe::Lock, name, patience,
                    [this, leads](const Result<client::Ticket>& ticket) {
                      if (ticket && leads && rng_.chance(1, 2)) program_->proclaim(*ticket);
                      if (ticket) return act(*ticket, rng_.below(4));
                      end();
                      take_later();
                    });
  }
  void act(client::Ticket ticket, uint64_t writes) {
    if (writes == 0 || !program_->holds(ticket)) return let_go(ticket);
    // Some programs hold a lock for longer than a lease lasts.
    const Duration longest = rng_.chance(1, 10) && !stopping_ ? seconds(6) : milliseconds(200);
    later(milliseconds(1), longest, [this, ticket, writes] {
      // The lock may be lost by now, as after a pause between the check and the write. Fencing must stop that write.
      program_->write(ticket, [this, ticket, writes](bool) { act(ticket, writes - 1); });
    });
  }
  void let_go(client::Ticket ticket) {
    program_->leave(ticket, [this] {
      end();
      take_later();
    });
  }

  void put_later() {
    later(milliseconds(20), milliseconds(800), [this] {
      if (stopping_) return;
      begin();
      program_->put(fmt::format("{}{}", kKeyPrefix, rng_.below(context_.plan.clients.keys)),
                    [this](verify::CallOutcome) {
                      end();
                      put_later();
                    });
    });
  }

  void count_later() {
    later(milliseconds(20), milliseconds(800), [this] {
      if (stopping_) return;
      if (group_ && rng_.chance(1, 10)) group_->update();
      begin();
      const auto done = [this] {
        end();
        count_later();
      };
      if (rng_.chance(1, 5)) return counter_->read(done);
      // The library combines increments that begin at the same time.
      if (rng_.chance(1, 3)) {
        begin();
        counter_->add(1, [this](verify::CallOutcome) { end(); });
      }
      counter_->add(rng_.between(1, 5), [done](verify::CallOutcome) { done(); });
    });
  }

  const int number_;
  int busy_ = 0;  // operations that have not ended
  std::optional<Program> program_;
  std::optional<RecordedCounter> counter_;
  std::optional<RecordedCache> cache_;
  std::optional<RecordedGroup> group_;
};

}  // namespace

std::unique_ptr<Workload> make_library_client(Context context, MachineId machine, int number, History& history,
                                              Rng rng) {
  return std::make_unique<LibraryClient>(context, machine, number, history, std::move(rng));
}

}  // namespace witan::sim
