#include "recipes/placement/participant.h"

#include <algorithm>

#include <fmt/format.h>

#include "foundation/base/check.h"

namespace witan::placement {
namespace {

constexpr Duration kRegistrationTimeout = seconds(5);
constexpr Duration kDuplicateCheckInterval = milliseconds(500);
// After a loss, the participant joins again when its replicas are offline, but at the latest after this time.
constexpr Duration kRejoinAfter = seconds(1);
// Refusals that are further apart are no series, because a retry has succeeded between them.
constexpr Duration kGapOfRefusals = 2 * client::Backoff::kLongest;

}  // namespace

Participant::Participant(client::Session& session, Keys keys, ParticipantOptions options, Handlers handlers)
    : session_(session), api_(session.api()), keys_(std::move(keys)), options_(std::move(options)),
      handlers_(std::move(handlers)),
      listener_(session.listen({.on_lost = [this](LeaseId) { on_registration_lost("its lease has ended"); }})),
      batcher_(api_), timer_(api_.loop()), hand_over_(api_.loop()), reconcile_(api_.loop(), [this] { reconcile(); }),
      definition_watch_(api_, keys_, [this](const Result<Definition>& definition) { on_definition(definition); }) {
  batcher_.use_reserve();  // for the hand-over of a participant that leaves
  ledger_.on_change = [this](PartitionId partition) {
    for (Replicas* each : all_replicas()) each->wake(partition);
  };
}

Participant::~Participant() {
  session_.unlisten(listener_);
  session_.held_keys().remove(place_.key, place_.create_revision);
  session_.queue().leave(ticket_);
}

std::vector<Replicas*> Participant::all_replicas() const {
  std::vector<Replicas*> all;
  if (replicas_) all.push_back(replicas_.get());
  for (const auto& each : superseded_) all.push_back(each.get());
  return all;
}

// The handler may belong to a superseded registration. At most one registration runs a handler for a partition.
void Participant::finish(PartitionId partition, const Result<>& outcome) {
  const std::vector<Replicas*> all = all_replicas();
  const auto owner = std::ranges::find_if(all, [&](const Replicas* each) { return each->runs_handler(partition); });
  CHECK(owner != all.end(), "a handler has returned twice");
  (*owner)->finish(partition, outcome);
}

void Participant::release(Revision incarnation, PartitionId partition, uint64_t role) {
  if (replicas_ && incarnation == this->incarnation()) replicas_->release(partition, role);
}

void Participant::on_definition(const Result<Definition>& definition) {
  if (!definition) return abort(definition.error());
  if (!result_ || phase_ == Phase::Ended) return;
  if (definition->is_strict() && !options_.keeps_data) {
    return abort({Code::Refused, fmt::format("the placement {} is strict, so each participant must name the identity "
                                             "of its data: use run_with_data() with a storage, or --storage",
                                             keys_.name())});
  }
  if (!options_.profile.storage.empty() && !definition->model.has_standby()) {
    return abort(
        {Code::Refused, fmt::format("the model of {} has no state in which a replica can copy data, so each move "
                                    "would lose the data of this storage: use a model with such a state, or "
                                    "name no storage",
                                    keys_.name())});
  }
  if (definition->extensions.compares_versions && !handlers_.read_version) {
    return abort({Code::Refused, fmt::format("the placement {} compares versions, so its participants must report "
                                             "them: set DataOptions::read_version, or --version-command",
                                             keys_.name())});
  }
  const bool is_first = !definition_;
  definition_ = *definition;
  if (is_first) {
    handlers_.on_model(definition->model);
    register_id();
  }
  if (is_first && options_.controller) {
    handlers_.controller.on_error = [this](const Error& error) { abort(error); };
    controller_.emplace(session_, keys_, *options_.controller, std::move(handlers_.controller));
  }
  if (controller_) controller_->set_definition(*definition);
}

void Participant::stop() {
  if (stop_ != Stop::None) return;
  stop_ = Stop::Requested;
  reconcile_.schedule();
  // Without the right, the deletion of the registration would delay the end.
  if (phase_ == Phase::Deregistering && refusals_) return on_deregistered();
  if (phase_ != Phase::Registered) return;
  announce_leaving();
  replicas_->leave();
  hand_over_.start(options_.hand_over, [this] {
    if (phase_ != Phase::Registered) return;
    if (!replicas_->empty()) handlers_.on_notice("the hand-over has not ended in time, so the replicas go offline now");
    step_down();
  });
}

bool Participant::is_refused() const { return refusals_ && api_.loop().now() - refusals_->last < kGapOfRefusals; }

void Participant::on_refusal(const Error& error) {
  if (!result_ || !api_.resumption().waits(error, client::Life::Running)) return abort(error);
  const Instant now = api_.loop().now();
  refusals_ = {refusals_ && is_refused() ? refusals_->first : now, now};
  if (stop_ != Stop::None) {
    for (Replicas* each : all_replicas()) each->give_up_writes();
    return step_down();
  }
  if (phase_ == Phase::Registered && now - refusals_->first >= options_.patience)
    on_registration_lost("the servers refuse its requests: " + error.message);
}

void Participant::abort(const Error& error) {
  if (result_) result_ = error;
  stop();
  // After NotFound, the placement is deleted, and the replicas can still delete their keys. After other errors, their
  // writes may never succeed, and must not delay the end.
  if (error.code != Code::NotFound) {
    for (Replicas* each : all_replicas()) each->give_up_writes();
  }
  step_down();
}

void Participant::step_down() {
  reconcile_.schedule();
  if (replicas_ == nullptr) return;
  phase_ = Phase::SteppingDown;
  replicas_->step_down(Reason::Stopped);
}

void Participant::reconcile() {
  CHECK((replicas_ != nullptr) == (phase_ == Phase::Registered || phase_ == Phase::SteppingDown));
  if (!result_) controller_.reset();
  std::erase_if(superseded_, [](const auto& each) { return each->empty(); });
  const bool has_left = phase_ == Phase::Registered && stop_ == Stop::Announced;
  if ((has_left || phase_ == Phase::SteppingDown) && replicas_->empty()) return deregister();
  if (stop_ == Stop::None) return;
  if (phase_ == Phase::Registering) return deregister();
  // on_end promises that no handler runs, so the superseded replicas must be offline, too.
  if (phase_ != Phase::Unregistered || !superseded_.empty()) return;
  phase_ = Phase::Ended;
  timer_.cancel();
  controller_.reset();
  handlers_.on_end(result_);
}

// ---- The registration ---------------------------------------------------------------------------

Profile Participant::profile() const {
  Profile made = options_.profile;
  made.knows_extensions = true;
  made.reports_versions = static_cast<bool>(handlers_.read_version);
  return made;
}

// The registrations of one id queue up like the waiters of a lock, so only one process has the id at a time.
void Participant::register_id() {
  if (stop_ != Stop::None) return;
  phase_ = Phase::Registering;
  phase_guard_ = std::make_unique<Guard>();
  duplicate_.reset();
  // A participant that has run only replaces its earlier key, so its session may use the reserve above the quota.
  if (life() == client::Life::Running) session_.use_reserve();
  ticket_ = session_.queue().enter(
      keys_.live(options_.id), encode(profile()), Instant::never(),
      [this](const Result<client::Place>& place) { on_registered(place); }, life());
  timer_.start(kDuplicateCheckInterval, [this] { check_for_duplicate(); });
}

void Participant::on_registered(const Result<client::Place>& place) {
  timer_.cancel();
  phase_guard_.reset();
  if (!place) {
    ticket_ = 0;
    phase_ = Phase::Unregistered;
    return abort(place.error());  // the queue has asked client::Resumption
  }
  if (stop_ != Stop::None) return;
  backoff_.reset();
  phase_ = Phase::Registered;
  place_ = *place;
  refusals_.reset();
  session_.held_keys().add(place_.key, place_.create_revision, [this] { on_registration_lost("its key was deleted"); });
  replicas_ = std::make_unique<Replicas>(
      session_, keys_, Replicas::Registration{options_.id, place_, options_.profile.storage, ledger_}, *definition_,
      handlers_.replicas,
      [this](const Result<>& progress) { progress ? reconcile_.schedule() : on_refusal(progress.error()); });
  if (handlers_.read_version) {
    const auto is_active = [this](PartitionId partition) {
      return std::ranges::any_of(all_replicas(), [&](const Replicas* each) { return each->is_active(partition); });
    };
    answers_.emplace(api_, keys_, VersionAnswers::Registration{replicas_->incarnation(), place_.lease, is_active},
                     definition_->partitions, handlers_.read_version);
  }
  handlers_.on_notice(fmt::format("{} has joined {}", options_.id, keys_.name()));
  if (handlers_.on_start) std::exchange(handlers_.on_start, nullptr)();
}

// The registration of a crashed program ends with its lease. A registration that lasts belongs to a second program.
void Participant::check_for_duplicate() {
  const std::string prefix = keys_.live(options_.id) + "/";
  api_.range({.key = prefix, .range_end = client::prefix_end(prefix)}, kRegistrationTimeout,
             phase_guard_->wrap([this](const Result<client::RangeResponse>& registrations) {
               timer_.start(kDuplicateCheckInterval, [this] { check_for_duplicate(); });
               // A failed read restarts the patience, because the cluster may be electing a leader, which extends
               // leases.
               registrations && !registrations->kvs.empty() ? on_registrations(*registrations) : duplicate_.reset();
             }));
}

// The oldest registration has the id. The patience starts again whenever another registration becomes the oldest.
void Participant::on_registrations(const client::RangeResponse& registrations) {
  const client::KeyValue& first = *std::ranges::min_element(registrations.kvs, {}, &client::KeyValue::create_revision);
  const Instant now = api_.loop().now();
  const uint64_t term = registrations.header.raft_term;
  if (!duplicate_ || duplicate_->created != first.create_revision) {
    duplicate_ = {first.create_revision, now, term};
    const bool is_own = first.lease == session_.lease() || first.lease == place_.lease;
    if (is_own) return;
    return handlers_.on_notice(
        fmt::format("the id {} is in use; waiting for the end of that program's lease", options_.id));
  }
  // The time counts only while the cluster expires leases. A new leader extends them. The hold after a restore keeps
  // them, and grants this session no lease. The last own registration is no duplicate, however long it lasts.
  const bool is_own_last = first.create_revision == place_.create_revision && first.lease == place_.lease;
  if (is_own_last || session_.lease() == 0 || term != duplicate_->term) duplicate_ = {first.create_revision, now, term};
  if (now - duplicate_->seen_since < options_.patience) return;
  const std::string address = decode<Profile>(first.value).value_or(Profile()).address;
  abort({Code::Exists, fmt::format("another program{} has the id {} in {}: stop that program, or choose another id",
                                   address.empty() ? "" : " at " + address, options_.id, keys_.name())});
}

void Participant::on_registration_lost(const std::string& why) {
  // No write can succeed without the lease. Superseded replicas may still wait for writes, too, if their registration
  // had only lost its key.
  if (!session_.holds(place_.lease)) {
    for (Replicas* each : all_replicas()) each->give_up_writes();
  }
  if (phase_ == Phase::Deregistering) return on_deregistered();
  if (replicas_ == nullptr) return;
  const bool was_registered = phase_ == Phase::Registered;
  phase_ = Phase::SteppingDown;
  if (was_registered) {
    handlers_.on_notice(fmt::format("{} has lost its replicas, because {}", options_.id, why));
  }
  replicas_->step_down(Reason::Lost);
  reconcile_.schedule();
  timer_.start(kRejoinAfter, [this] { supersede(); });
}

void Participant::supersede() {
  replicas_->supersede();
  superseded_.push_back(std::move(replicas_));
  deregister();
}

// If the write fails, the participant steps down by itself at the end of the hand-over.
void Participant::announce_leaving() {
  Profile last = profile();
  last.leaving = true;
  client::Write write;
  write.require(place_.key, client::Condition::Kind::CreatedAt, place_.create_revision)
      .put(place_.key, encode(last), place_.lease);
  batcher_.add(std::move(write), Instant::never(), [this](const Result<client::Written>& written) {
    if (!written && is_lasting(written.error())) on_refusal(written.error());
    record_leaving();
  });
}

// The controller copies the mark too. But in a scale-in the controllers leave as well, so none may see the registration
// before its end. One attempt suffices, because without the mark the participant only counts as crashed.
void Participant::record_leaving() {
  constexpr Duration kRecordTimeout = seconds(1);
  Profile left = options_.profile;
  left.leaving = true;
  const std::string key = keys_.member(options_.id);
  const client::TxnRequest request{
      .compare = {client::Compare::value(key, client::CompareResult::Equal, encode(options_.profile))},
      .success = {{client::PutRequest{.key = key, .value = encode(left)}}},
      .use_reserve = true};
  api_.txn(request, kRecordTimeout, guard_.wrap([this](const Result<client::TxnResponse>&) {
    stop_ = Stop::Announced;
    reconcile_.schedule();
  }));
}

// The orders are deleted last, because the controller can write orders as long as the registration exists.
void Participant::deregister() {
  const bool was_registered = phase_ != Phase::Registering;
  replicas_.reset();
  answers_.reset();
  timer_.cancel();
  phase_ = Phase::Deregistering;
  phase_guard_ = std::make_unique<Guard>();
  session_.held_keys().remove(place_.key, place_.create_revision);
  // The session and its lease can outlive the participant, so the deletion of the orders normally has no time limit.
  // The limit applies if no orders are known, if the servers refuse this client, or if the orders end with a lost
  // lease.
  const bool ends_refused = result_ ? stop_ != Stop::None && is_refused() : is_lasting(result_.error());
  if (!was_registered || ends_refused || !session_.holds(place_.lease))
    timer_.start(kRegistrationTimeout, [this] { on_deregistered(); });
  session_.queue().leave(std::exchange(ticket_, 0), phase_guard_->wrap([this, was_registered] {
    was_registered ? delete_orders() : on_deregistered();
  }));
}

void Participant::delete_orders() {
  if (!session_.holds(place_.lease)) return on_deregistered();
  const std::string prefix = keys_.orders(Incarnation{options_.id, place_.create_revision});
  api_.delete_range({.key = prefix, .range_end = client::prefix_end(prefix)}, kRegistrationTimeout,
                    phase_guard_->wrap([this](const Result<client::DeleteRangeResponse>& deleted) {
                      const bool should_retry =
                          !deleted &&
                          (stop_ == Stop::None ? api_.resumption().waits(deleted.error(), life())
                                               : client::setback_of(deleted.error()) == client::Setback::Outage);
                      if (!should_retry) return on_deregistered();
                      timer_.start(api_.pause(backoff_), [this] { delete_orders(); });
                    }));
}

void Participant::on_deregistered() {
  phase_ = Phase::Unregistered;
  phase_guard_.reset();
  timer_.start(Duration::zero(), [this] { register_id(); });
  reconcile_.schedule();
}

}  // namespace witan::placement
