// MessagingClient: a process with a messenger. It joins under ids that others want, too, and always on the same port;
// it leaves in order or crashes; and it calls, broadcasts and breaks its connections to the other programs.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "recipes/messaging/broadcaster.h"
#include "recipes/messaging/caller.h"
#include "recipes/messaging/follower.h"
#include "recipes/messaging/membership.h"
#include "recipes/messaging/server.h"
#include "recipes/messaging/verify/messages.h"
#include "simulation/sim/program.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

constexpr uint16_t kMessengerPort = 7000;
constexpr uint64_t kMessengerIds = 4;
constexpr size_t kMessengerQueue = 3 * messaging::kOverhead;  // two calls, so that members are often overloaded

struct RecordedMessages final : RecipeHistory {
  std::vector<verify::Violation> check(const verify::Truth& truth) const override {
    return verify::check_messages(truth, history);
  }
  verify::MessagesHistory history;
  std::vector<MachineId> machines;
};

verify::MessengerPeer recorded_peer(const messaging::Member& member) {
  return {member.id, member.incarnation, member.address + "\n" + member.data};
}

class MessagingClient final : public Workload {
 public:
  MessagingClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("messenger{}", number), history, rng), number_(number),
        recorded_(history.recipe_as<RecordedMessages>()), network_(context.network.at(machine)),
        caller_(channel_.loop(), *network_, {.group = group_, .id = name_}, rng_.fork("caller")) {
    recorded_.history.group = group_;
    recorded_.machines.push_back(machine);
  }

  void set_members(const std::vector<const Member*>& members) override {
    std::vector<env::Address> endpoints;
    endpoints.reserve(members.size());
    for (const Member* member : members) endpoints.push_back(member->client_address());
    if (program_) return channel_.set_endpoints(std::move(endpoints), Channel::Choice::InTurn);
    ProgramOptions options{
        .name = name_, .number = number_, .members = std::move(endpoints), .ttl = seconds(rng_.between(2, 6))};
    program_.emplace(context_.scheduler, channel_, history_, std::move(options), rng_.fork("program"));
  }

  void start() override {
    follower_.emplace(program_->api(), group_,
                      messaging::Follower::Handlers{
                          .on_events = [this](const std::vector<messaging::Event>& events) { on_events(events); },
                          .on_refused = [](const Error& error) { CHECK(false, "{}", error.message); }});
    broadcaster_.emplace(program_->session(), messaging::Keys(group_), name_, rng_.fork("broadcaster"));
    join();
    repeat(milliseconds(120), &MessagingClient::call);
    repeat(milliseconds(700), &MessagingClient::broadcast);
    repeat(seconds(4), &MessagingClient::disturb);
    sample();
  }

  void stop() override {
    Workload::stop();
    channel_.loop().post([this] { close_when_idle(); });
  }

  std::string unfinished(const verify::Truth& truth) const override {
    if (server_ != nullptr || busy_ > 0) return fmt::format("{}: its leave, or {} calls and broadcasts", name_, busy_);
    const messaging::Keys keys(group_);
    const int64_t missing = truth.next_change(keys.begin(), keys.end(), follower_->revision());
    if (missing != 0) return fmt::format("{}: the events of revision {}", name_, missing);
    return program_->unfinished(truth);
  }

 private:
  void count(const std::string& what) { ++recorded_.counts["messages: " + what]; }
  void repeat(Duration longest, void (MessagingClient::*step)()) {
    later(milliseconds(1), longest, [this, longest, step] {
      if (stopping_) return;
      (this->*step)();
      repeat(longest, step);
    });
  }
  void close_when_idle() {
    if (server_ == nullptr && busy_ == 0) return program_->close();
    later(milliseconds(100), milliseconds(100), [this] { close_when_idle(); });
  }
  std::string random_id() { return fmt::format("m{}", rng_.below(kMessengerIds)); }

  void on_events(const std::vector<messaging::Event>& events) {
    for (const messaging::Event& event : events) {
      verify::MessengerEvent seen{.kind = static_cast<verify::MessengerEvent::Kind>(event.kind),
                                  .revision = event.revision,
                                  .body = event.body};
      for (const messaging::Member& member : event.members) seen.members.push_back(recorded_peer(member));
      recorded_.history.events[name_].push_back(std::move(seen));
      count(event.kind == messaging::Event::Kind::Gap ? "gaps" : "events");
    }
    caller_.apply(events);
    if (membership_ != nullptr) membership_->proceed();
  }

  // ---- The member: join(), then leave() or crash(), and so on
  void join() {
    if (stopping_) return;
    const env::Address address{Network::host_of(machine()), kMessengerPort};
    const messaging::Member self{.id = random_id(), .address = address.text(), .data = program_->unique_value()};
    recorded_.history.ports.push_back({.id = self.id, .value = recorded_peer(self).value, .limit = kMessengerQueue});
    port_ = &recorded_.history.ports.back();
    server_ = std::make_unique<messaging::Server>(
        channel_.loop(), messaging::ServerOptions{.group = group_, .id = self.id, .queue_bytes = kMessengerQueue},
        messaging::Server::Handlers{.queue_of = [](std::string_view) { return std::optional<size_t>(0); },
                                    .on_call = [this](const messaging::Server::Incoming& call) { return run(call); }});
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&channel_.loop(), [this](std::unique_ptr<env::Connection> connection) {
                         if (server_ != nullptr) server_->accept(std::move(connection));
                       }});
    listener_ = network_->listen(address, std::move(targets)).value();
    membership_ = std::make_unique<messaging::Membership>(
        program_->session(), *follower_, self, Rng(rng_.next()),
        messaging::Membership::Handlers{.on_claim = [this] { server_->open(); },
                                        .on_joined = [this](const messaging::Member& member) { on_joined(member); },
                                        .on_refused = [this](const Error&) { count("joins refused"); }});
    const Duration longest = rng_.chance(1, 4) ? milliseconds(100) : seconds(10);
    later(milliseconds(1), longest, [this] { rng_.chance(1, 4) ? crash() : leave(); });
  }

  void on_joined(const messaging::Member& member) {
    count("joins");
    recorded_.history.tenures.push_back({recorded_peer(member), now(), now()});
    tenure_ = &recorded_.history.tenures.back();
    tenure_lease_ = program_->session().lease();
  }

  // Runs at world times, because a paused program could act at any time on what the library says.
  void sample() {
    if (membership_ != nullptr && tenure_ != nullptr && program_->session().holds(tenure_lease_))
      tenure_->until = now();
    context_.scheduler.after(Program::kSampling, guard_.wrap([this] { sample(); }));
  }

  void leave() {
    port_->lease = program_->session().lease();
    std::exchange(membership_, nullptr)->leave([this] {
      port_->removed = now();
      listener_.reset();
      server_->drain([this] {
        count("orderly leaves");
        port_->drained = now();
        close_port();
      });
    });
  }
  void crash() {
    membership_.reset();
    listener_.reset();
    close_port();
  }
  void close_port() {
    server_.reset();
    port_ = nullptr;
    tenure_ = nullptr;
    later(milliseconds(1), milliseconds(300), [this] { join(); });
  }

  Task run(const messaging::Server::Incoming& call) {
    port_->runs.push_back({.body = std::string(call.request.body),
                           .bytes = call.request.body.size() + messaging::kOverhead,
                           .allowed = call.deadline - channel_.now(),
                           .begun = now()});
    const Duration longest = rng_.chance(1, 10) ? milliseconds(1500) : milliseconds(60);
    later(Duration::zero(), longest, [this, id = call.id, port = port_, &run = port_->runs.back()] {
      if (port != port_) return;  // after a crash
      run.answered = now();
      server_->answer(id, {messaging::Fate::Ran, port->id + ":" + run.body});
    });
    return nullptr;
  }

  // ---- Calls and broadcasts
  void call() {
    using Target = messaging::CallSpec::Target;
    const Duration timeout = milliseconds(rng_.between(20, 3000));
    messaging::CallSpec spec{.target = static_cast<Target>(rng_.below(3)),
                             .name = random_id(),
                             .method = "echo",
                             .body = program_->unique_value(),
                             .idempotent = rng_.chance(1, 3),
                             .deadline = channel_.now() + timeout};
    const bool by_id = spec.target == Target::Member;
    verify::MessengerCall& record = recorded_.history.calls[spec.body];
    record = {.to = by_id ? spec.name : "",
              .idempotent = spec.idempotent,
              .in_view = by_id ? follower_->table().member(spec.name) != nullptr : caller_.directory().size() > 0,
              .timeout = timeout};
    ++busy_;
    caller_.call(std::move(spec), [this, &record](const messaging::Answer& answer) {
      --busy_;
      const auto& [fate, result] = answer.outcome;
      record.member = answer.member;
      record.reply = result.value_or("");
      if (result || fate == messaging::Fate::NotRun) {
        record.outcome = result ? verify::CallOutcome::Ok : verify::CallOutcome::Failed;
      }
      count(fmt::format("calls {}", result ? "answered" : code_name(result.error().code)));
      if (result && program_->session().lease() == 0) count("calls answered without a lease");
    });
  }

  void broadcast() {
    for (uint64_t burst = 1 + rng_.below(3); burst > 0; --burst) {
      auto& record = recorded_.history.broadcasts[name_].emplace_back(program_->unique_value());
      ++busy_;
      broadcaster_->send("topic", record.body, seconds(5), [this, &record](const Result<client::Revision>& sent) {
        --busy_;
        record.revision = sent.value_or(0);
        if (sent || client::certainly_not_done(sent.error())) {
          record.outcome = sent ? verify::CallOutcome::Ok : verify::CallOutcome::Failed;
        }
        count(fmt::format("broadcasts {}", verify::outcome_name(record.outcome)));
      });
    }
  }

  // The nemesis separates programs only from the cluster.
  void disturb() {
    const MachineId other = recorded_.machines[rng_.below(recorded_.machines.size())];
    Network& network = context_.network;
    if (rng_.chance(1, 2)) return network.cut(machine(), other);
    network.block(machine(), other);
    context_.scheduler.after(milliseconds(rng_.between(50, 3000)),
                             [&network, own = machine(), other] { network.unblock(own, other); });
  }

  const int number_;
  const std::string group_ = std::string(kLibraryPrefix) + "messengers";
  RecordedMessages& recorded_;
  const std::unique_ptr<env::Network> network_;
  std::optional<Program> program_;
  messaging::Caller caller_;
  std::optional<messaging::Follower> follower_;
  std::optional<messaging::Broadcaster> broadcaster_;
  std::unique_ptr<messaging::Server> server_;  // null between two joins
  std::unique_ptr<env::Listener> listener_;
  std::unique_ptr<messaging::Membership> membership_;
  verify::MessengerPort* port_ = nullptr;      // of server_
  verify::MessengerTenure* tenure_ = nullptr;  // the last one of membership_
  client::LeaseId tenure_lease_ = 0;
  int busy_ = 0;  // calls and broadcasts without an outcome
  Guard guard_;
};

}  // namespace

std::unique_ptr<Workload> make_messaging_client(Context context, MachineId machine, int number, History& history,
                                                Rng rng) {
  return std::make_unique<MessagingClient>(context, machine, number, history, rng);
}

}  // namespace witan::sim
