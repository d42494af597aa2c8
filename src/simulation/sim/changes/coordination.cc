// Programs that take turns at a lock and at a leadership, and belong to a group.
#include <optional>
#include <utility>

#include "client/connection/election.h"
#include "client/connection/group.h"
#include "client/connection/mutex.h"
#include "simulation/sim/changes/application.h"

namespace witan::sim::changes {
namespace {

class Coordinator final : public Instance {
 public:
  explicit Coordinator(Site site)
      : Instance(std::move(site)),
        group_(api(), "library/group", {.address = site_.id, .data = {}, .ttl = seconds(site_.rng.between(2, 6))},
               {.on_change = [] {}, .on_end = [this](const Error&) { has_ended_ = true; }}) {
    enter(lock_);
    enter(lead_);
  }
  ~Coordinator() override {
    for (const Turn* turn : {&lock_, &lead_}) site_.session.queue().leave(turn->ticket);
  }

  void forget_work() override { lock_.was_granted = lead_.was_granted = false; }
  std::string missing(const std::set<std::string>& running) const override {
    if (!lock_.was_granted || !lead_.was_granted) return "has had no turn";
    std::set<std::string> seen;
    for (const client::GroupMember& member : group_.view().members) seen.insert(member.address);
    return difference(seen, running);
  }

 private:
  struct Turn {
    client::Ticket ticket = 0;
    bool was_granted = false;
  };

  void enter(Turn& turn) {
    auto on_place = guard_.wrap([this, &turn](const Result<client::Place>& place) {
      turn.was_granted = turn.was_granted || place.has_value();
      after(milliseconds(500), [this, &turn] {
        site_.session.queue().leave(turn.ticket);
        enter(turn);
      });
    });
    turn.ticket =
        &turn == &lock_
            ? client::Mutex(site_.session, "library/lock").lock(Instant::never(), std::move(on_place))
            : client::Election(site_.session, "library/lead").campaign(site_.id, Instant::never(), std::move(on_place));
  }

  Turn lock_;
  Turn lead_;
  client::Group group_;
};

}  // namespace

std::unique_ptr<Application> make_coordination(Rng /*rng*/) {
  return std::make_unique<PlainApplication<Coordinator>>();
}

}  // namespace witan::sim::changes
