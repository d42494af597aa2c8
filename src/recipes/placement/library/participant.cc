// Participant::run(): runs the transitions of a placement::Participant on threads that are started on demand.
#include "witan/participant.h"

#include <map>
#include <utility>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/user_code.h"
#include "recipes/placement/library/caller_executor.h"
#include "recipes/placement/library/data_transition.h"
#include "recipes/placement/library/participant_state.h"
#include "recipes/placement/library/transition_threads.h"
#include "recipes/placement/participant.h"

namespace witan {
namespace library {
namespace {

static_assert(static_cast<int>(TransitionReason::Reset) == static_cast<int>(placement::Reason::Reset));

// Beyond the TTL, for the end of the lease of a crashed program with the same id.
constexpr Duration kExpirySlack = seconds(2);

using HopHandler = std::function<Result<>(const placement::Hop&, Transition&)>;

// One call of run().
class ParticipantRun {
 public:
  ParticipantRun(const ParticipantState& state, const HopHandler& handler, const RunOptions& options,
                 DataVersionReader reader)
      : state_(state), handler_(handler), on_start_(options.on_start), read_version_(std::move(reader)) {}

  Result<> run(const std::stop_token& stop, placement::ParticipantOptions options) {
    TRY(threads_.start());
    session().run([this, &options](client::Session& held) {
      *participant_ = std::make_unique<placement::Participant>(held, *state_.keys, std::move(options), handlers());
    });
    const std::stop_callback stopped(stop, [this] { tell([](placement::Participant& each) { each.stop(); }); });
    const Result<> result = executor_.serve().value_or(Result<>());
    CallerExecutor ended;
    session().run([&](client::Session&) {
      participant_->reset();
      ended.end({});
    });
    ended.serve();
    return result;
  }

 private:
  using Slot = std::shared_ptr<std::unique_ptr<placement::Participant>>;

  SessionState& session() const { return *state_.session; }

  template <class Order>
  void tell(Order order) {
    if (session().engine().forked()) return;
    session().run([slot = participant_, order = std::move(order)](client::Session&) mutable {
      if (*slot != nullptr) order(**slot);
    });
  }

  void notify(std::string line) {
    if (state_.options.on_notice) executor_.post([this, line = std::move(line)] { state_.options.on_notice(line); });
  }

  placement::Participant::Handlers handlers() {
    PartitionGate& gate = *state_.gate;
    placement::ReplicaHandlers replicas{
        .on_role = [this](const placement::RoleGrant& role) { holdings_.emplace(role.id, holding_of(role)); },
        .on_role_ended = [this](const placement::RoleGrant& role) { holdings_.extract(role.id).mapped()->release(); },
        .on_hop = [this](const placement::Hop& hop) { start(hop); },
        .on_interrupt =
            [this](placement::PartitionId partition) { session().engine().stops().add(0, stops_.at(partition)); },
        .on_serving =
            [this, &gate](const placement::RoleGrant& role, placement::StateId state) {
              gate.open(static_cast<int>(role.partition), state, holdings_.at(role.id));
            }};
    const auto on_start = [this] {
      if (on_start_) executor_.post([this] { on_start_(); });
    };
    const auto on_model = [this, &gate](const placement::Model& model) {
      gate.set_model(model);
      resting_ = model.name(model.resting());
    };
    return {.replicas = std::move(replicas),
            .controller = executor_.controller_handlers(session(), state_.options.control),
            .on_model = on_model,
            .on_notice = [this](std::string line) { notify(std::move(line)); },
            .on_end = [this](Result<> result) { executor_.end(std::move(result)); },
            .on_start = on_start,
            .read_version = version_reader()};
  }

  placement::VersionReader version_reader() {
    if (!read_version_) return nullptr;
    return [this](placement::PartitionId partition, Function<void(Result<placement::Version>)> done) {
      threads_.run([this, partition, done = std::move(done)]() mutable {
        tell([version = read_version(partition), done = std::move(done)](placement::Participant&) mutable {
          done(version);
        });
      });
    };
  }

  Result<placement::Version> read_version(placement::PartitionId partition) const {
    if (auto refused = session().engine().refusal()) return *std::move(refused);
    Result<DataVersion> version;
    const auto thrown = exception_of([&] { version = read_version_(static_cast<int>(partition)); });
    if (thrown) return fail(Code::Unknown, "the function threw: " + *thrown);
    if (!version) return version.error();
    return placement::Version{version->token, version->sequence};
  }

  // The holding needs no audit of its key, because the participant has one.
  std::shared_ptr<HoldingState> holding_of(const placement::RoleGrant& role) const {
    auto release = [slot = participant_, incarnation = (*participant_)->incarnation(), partition = role.partition,
                    id = role.id](client::Session&) {
      if (*slot != nullptr) (*slot)->release(incarnation, partition, id);
    };
    return std::make_shared<HoldingState>(state_.session, role.place, role.place.create_revision, std::move(release));
  }

  // Runs on the loop.
  void start(const placement::Hop& hop) {
    state_.gate->close(static_cast<int>(hop.partition));
    const auto held = holdings_.find(hop.role.id);
    const std::shared_ptr<HoldingState> holding = held != holdings_.end() ? held->second : holding_of(hop.role);
    if (held == holdings_.end()) holding->release();
    const std::stop_token stop = (stops_[hop.partition] = std::stop_source()).get_token();
    const std::string& state = hop.role.bounded_state.empty() ? resting_ : hop.role.bounded_state;
    threads_.run([this, hop, transition = ParticipantState::transition(hop, holding, state, stop)]() mutable {
      tell([this, partition = hop.partition,
            outcome = call_handler(hop, transition)](placement::Participant& participant) {
        stops_.erase(partition);
        participant.finish(partition, outcome);
      });
    });
  }

  Result<> call_handler(const placement::Hop& hop, Transition& transition) {
    const auto on_delay = [&] {
      notify(
          fmt::format("the transition {} -> {} of partition {} waits for a request whose handler has not returned; if "
                      "that handler hangs, kill this program",
                      hop.from, hop.to, hop.partition));
    };
    if (!state_.gate->wait_until_empty(transition.partition(), transition.stop_token(), on_delay)) {
      return fail(Code::Timeout, "requests of the replica were still running");
    }
    // After a loss, the tasks can commit nothing, and the handler must learn of the loss at once.
    constexpr Duration kTaskStopTime = seconds(3);  // well below the default of ParticipantOptions::hand_over
    const bool is_lost = hop.reason == placement::Reason::Lost;
    state_.tasks->stop(transition.partition(), is_lost ? Duration::zero() : std::min(kTaskStopTime, hop.timeout / 10));
    // During exit(), the objects that the handler uses may be destroyed already.
    if (auto refused = session().engine().refusal()) return *std::move(refused);
    Result<> outcome;
    const auto thrown = exception_of([&] { outcome = handler_(hop, transition); });
    if (!thrown) return outcome;
    session().engine().report({Code::Unknown,
                               fmt::format("the handler of the transition {} -> {} of partition {} threw: {}", hop.from,
                                           hop.to, hop.partition, *thrown),
                               Error::Kind::Handler});
    return fail(Code::Unknown, "the handler threw: " + *thrown);
  }

  const ParticipantState& state_;
  const HopHandler& handler_;
  const Callable<void()> on_start_;       // may be empty
  const DataVersionReader read_version_;  // likewise
  CallerExecutor executor_;

  // Used on the loop only
  const Slot participant_ = std::make_shared<std::unique_ptr<placement::Participant>>();
  std::map<uint64_t, std::shared_ptr<HoldingState>> holdings_;  // of the roles that have not ended
  std::map<placement::PartitionId, std::stop_source> stops_;    // of the running transitions
  std::string resting_;

  TransitionThreads threads_;  // the last member, because its threads use the others
};

// Participant::run_with_data(), or Participant::run() without `data`.
Result<> run_participant(ParticipantState& state, const std::stop_token& stop, const HopHandler& handler,
                         const std::optional<DataOptions>& data, const RunOptions& run_options) {
  const ParticipantOptions& given = state.options;
  if (auto refused = state.session->engine().refusal()) return *std::move(refused);
  TRY(state.keys);
  placement::Profile profile =
      TRY(placement_profile({given.id, given.zone, given.address, given.weight, given.capacity, given.tags}));
  if (data) profile.storage = data->storage;
  profile.capacities = given.capacities;
  TRY(placement::check(profile));
  placement::ParticipantOptions options{.id = given.id,
                                        .profile = std::move(profile),
                                        .hand_over = Wait(given.hand_over).limit(),
                                        .patience = state.session->ttl() + kExpirySlack,
                                        .keeps_data = data && !data->storage.empty()};
  if (given.controls) options.controller = TRY(controller_options(given.control, given.id));
  if (stop.stop_requested()) return {};
  if (state.runs.exchange(true)) return fail(Code::Refused, "the participant runs already");
  const Result<> result =
      ParticipantRun(state, handler, run_options, data ? data->read_version : nullptr).run(stop, std::move(options));
  state.runs = false;
  return result;
}

}  // namespace
}  // namespace library

std::string_view transition_reason_name(TransitionReason reason) {
  return placement::reason_name(static_cast<placement::Reason>(reason));
}

Role::Role(std::shared_ptr<library::HoldingState> holding, int partition, std::string state, std::shared_ptr<void> pass)
    : Holding(std::move(holding)), partition_(partition), state_name_(std::move(state)), pass_(std::move(pass)) {}

Transition::Transition(Role role, std::string from, std::string to, TransitionReason reason, std::stop_token stop)
    : role_(std::move(role)), token_(role_.fencing_token()), from_(std::move(from)), to_(std::move(to)),
      reason_(reason), stop_(std::move(stop)) {}

Participant::Participant(const Session& session, const std::string& name, ParticipantOptions options)
    : state_(std::make_shared<library::ParticipantState>(library::Access::state(session), name, std::move(options))) {}

Result<> Participant::run(const std::stop_token& stop, const TransitionHandler& handler,
                          const RunOptions& options) const {
  const std::shared_ptr<library::ParticipantState> state = state_;
  const auto on_hop = [&](const placement::Hop&, Transition& transition) { return handler(transition); };
  return library::run_participant(*state, stop, on_hop, std::nullopt, options);
}

Result<> Participant::run_with_data(const std::stop_token& stop, const DataTransitionHandler& handler,
                                    const DataOptions& data, const RunOptions& options) const {
  const std::shared_ptr<library::ParticipantState> state = state_;
  const placement::Holder self{state->options.id, data.storage};
  const auto on_hop = [&](const placement::Hop& hop, Transition& plain) -> Result<> {
    library::Engine& engine = state->session->engine();
    library::TransitionData holders = TRY(read_transition_data(engine, *state->keys, hop, self, plain.stop_token()));
    // exit() may have begun during the read.
    if (auto refused = engine.refusal()) return *std::move(refused);
    DataTransition transition = library::ParticipantState::with_data(
        std::move(plain), std::make_shared<const library::TransitionData>(std::move(holders)));
    return handler(transition);
  };
  return library::run_participant(*state, stop, on_hop, data, options);
}

}  // namespace witan
