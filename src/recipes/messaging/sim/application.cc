// Messengers that call all members of their group.
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "recipes/messaging/caller.h"
#include "recipes/messaging/follower.h"
#include "recipes/messaging/membership.h"
#include "recipes/messaging/server.h"
#include "simulation/sim/changes/application.h"

namespace witan::sim::changes {
namespace {

class Messenger final : public Instance {
 public:
  explicit Messenger(Site site)
      : Instance(std::move(site)),
        caller_(api().loop(), site_.network, {.group = kGroup, .id = site_.id}, site_.rng.fork("caller")),
        follower_(api(), kGroup,
                  {.on_events = [this](const std::vector<messaging::Event>& events) { on_events(events); },
                   .on_refused = [this](const Error&) { has_ended_ = true; }}),
        server_(api().loop(), {.group = kGroup, .id = site_.id},
                {.queue_of = [](std::string_view) { return std::optional<size_t>(0); },
                 .on_call = [this](const messaging::Server::Incoming& call) { return answer(call.id); }}) {
    const env::Address address{site_.host, kPort};
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&api().loop(), guard_.wrap([this](std::unique_ptr<env::Connection> connection) {
                         server_.accept(std::move(connection));
                       })});
    listener_ = site_.network.listen(address, std::move(targets)).value();
    membership_ = std::make_unique<messaging::Membership>(
        site_.session, follower_, messaging::Member{.id = site_.id, .address = address.text(), .data = {}},
        site_.rng.fork("membership"),
        messaging::Membership::Handlers{.on_claim = [this] { server_.open(); },
                                        .on_joined = [](const messaging::Member&) {},
                                        .on_refused = [this](const Error&) { has_ended_ = true; }});
    keep_calling();
  }

  void stop() override {
    if (membership_ == nullptr) return;
    std::exchange(membership_, nullptr)->leave(guard_.wrap([this] {
      listener_.reset();
      server_.drain([this] { has_ended_ = true; });
    }));
  }
  void forget_work() override {
    answered_.clear();
    call_all();
  }
  std::string missing(const std::set<std::string>& running) const override {
    std::set<std::string> seen;
    for (const messaging::Member& member : caller_.directory().members()) seen.insert(member.id);
    const bool all_have_answered = std::ranges::includes(answered_, running);
    return seen == running && !all_have_answered ? "lacks an answer" : difference(seen, running);
  }

 private:
  static constexpr const char* kGroup = "library/messengers";
  static constexpr uint16_t kPort = 7000;

  void on_events(const std::vector<messaging::Event>& events) {
    caller_.apply(events);
    if (membership_ != nullptr) membership_->proceed();
  }
  Task answer(uint64_t call) {
    after(milliseconds(20), [this, call] { server_.answer(call, {messaging::Fate::Ran, "answer"}); });
    return nullptr;
  }
  void call_all() {
    for (const messaging::Member& member : caller_.directory().members()) {
      messaging::CallSpec spec{.target = messaging::CallSpec::Target::Member,
                               .name = member.id,
                               .method = "echo",
                               .body = {},
                               .deadline = api().loop().now() + seconds(2)};
      caller_.call(std::move(spec), guard_.wrap([this, id = member.id](const messaging::Answer& reply) {
        if (reply.outcome.result) answered_.insert(id);
      }));
    }
  }
  void keep_calling() {
    call_all();
    after(seconds(4), [this] { keep_calling(); });
  }

  std::set<std::string> answered_;
  messaging::Caller caller_;
  messaging::Follower follower_;
  messaging::Server server_;
  std::unique_ptr<env::Listener> listener_;
  std::unique_ptr<messaging::Membership> membership_;  // null from the stop on
};

}  // namespace

std::unique_ptr<Application> make_messengers(Rng /*rng*/) { return std::make_unique<PlainApplication<Messenger>>(); }

}  // namespace witan::sim::changes
