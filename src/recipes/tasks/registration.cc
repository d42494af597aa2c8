#include "recipes/tasks/registration.h"

#include <chrono>

namespace witan::tasks {
namespace {

// A worker that lacks a right for this long leaves the queue. The default TTL, after which a crash has the same effect.
constexpr Duration kLongestLackOfAccess = seconds(10);
// A reading of the clock can have reached the leader late, so the worker replaces the reading at this age.
constexpr Duration kOldestReading = std::chrono::hours(1);

}  // namespace

Registration::Registration(WorkerContext& context, Handlers handlers)
    : context_(context), handlers_(std::move(handlers)),
      registrations_(
          context.follow(context.keys.worker(""), [this](const client::TableChange& change) { on_member(change); })) {
  registrations_.on_refusal([this](const Error& error) { context_.on_error(error); });
}

// ---- The key ------------------------------------------------------------------------------------

// The key is created as the only waiter of a lock of its own, because client::Queue also deletes a key that a late
// request creates after the worker has left.
void Registration::enter() {
  if (ticket_ != 0 || is_closed_) return;
  WorkerRecord record = wanted_record();
  // The time would be as old as the outage that has taken the lease. publish() adds the time afterwards.
  if (context_.life == client::Life::Running) record.clock = {};
  ticket_ = context_.session.queue().enter(
      context_.keys.worker(context_.name), encode(record), Instant::never(),
      [this](Result<client::Place> place) { on_entered(std::move(place)); }, context_.life);
}

void Registration::on_entered(Result<client::Place> place) {
  context_.reconcile.schedule();
  if (!place) {
    ticket_ = 0;
    return handlers_.on_refusal(place.error());
  }
  place_ = *std::move(place);
  context_.life = client::Life::Running;
  denials_.reset();
}

void Registration::enter_again() {
  leave(nullptr);
  context_.later([this] { enter(); });
}

void Registration::on_lease_lost() {
  resign();
  // client::Queue enters again by itself as long as it has granted no place.
  if (place_) ticket_ = 0;
  place_.reset();
  enter();
}

void Registration::leave(Task left) {
  place_.reset();
  resign();
  context_.session.queue().leave(std::exchange(ticket_, 0), std::move(left));
}

void Registration::note_denial() {
  const Instant now = context_.api.loop().now();
  if (!denials_ || now - denials_->last > 2 * client::Backoff::kLongest) denials_ = Denials{.first = now};
  denials_->last = now;
}

bool Registration::is_denied_for_long() const {
  return denials_ && denials_->last - denials_->first >= kLongestLackOfAccess;
}

// ---- The other workers --------------------------------------------------------------------------

void Registration::on_member(const client::TableChange& change) {
  const std::string key(change.item.key());
  if (const auto old = members_.extract(key)) ages_.erase({old.mapped().created, key});
  clock_.set(key, std::nullopt);
  const ParsedKey parsed = context_.keys.parse(key);
  if (change.deleted || parsed.kind != ParsedKey::Kind::Worker) return;
  const Result<WorkerRecord> record = decode_worker(change.item.value());
  if (!record) return;
  // The time of arrival dates the reading. That is right for a leader: as the oldest worker, it has received the record
  // of each other worker when that record was new.
  std::optional<ClockReading> reading;
  if (record->clock != WallTime()) reading = ClockReading{record->clock, context_.api.loop().now()};
  if (process_of(parsed.worker) != context_.name) clock_.set(key, reading);
  members_[key] = {.created = change.item.create_revision(),
                   .modified = change.item.mod_revision(),
                   .readiness = {.capacity = record->capacity, .stuck = record->stuck, .stopping = record->stopping},
                   .clock = reading};
  ages_.emplace(change.item.create_revision(), key);
}

// A key that is the oldest one stays the oldest one, so its existence fences the writes of the leader.
void Registration::check_place() {
  // A missing key proves nothing until the watch has reached the revision that has created the key.
  if (!place_ || registrations_.revision() < place_->create_revision) return;
  const std::pair own(place_->create_revision, place_->key);
  if (!ages_.contains(own)) return enter_again();  // An operator has deleted or damaged the key.
  if (handlers_.on_start) std::exchange(handlers_.on_start, nullptr)();
  if (leader_ != nullptr || *ages_.begin() != own) return;
  leader_ = std::make_unique<Leader>(
      context_.api, context_.keys,
      LeaderOptions{.fence = {place_->key, Condition::Kind::CreatedAt, place_->create_revision},
                    .rule = handlers_.rule,
                    .clock = clock_,
                    .find_zone = context_.options.find_zone,
                    .on_error = [this](const Error& error) { context_.on_error(error); }});
}

// ---- The record ---------------------------------------------------------------------------------

const Registration::Member* Registration::own_member() const {
  const auto found = place_ ? members_.find(place_->key) : members_.end();
  return found != members_.end() && found->second.created == place_->create_revision ? &found->second : nullptr;
}

bool Registration::shows_stop() const {
  const Member* own = own_member();
  return own != nullptr && own->readiness.stopping;
}

WorkerRecord Registration::wanted_record() {
  const Readiness readiness = handlers_.readiness();
  WorkerRecord record = context_.options.record;
  record.capacity = readiness.capacity;
  record.clock = context_.api.loop().wall();
  record.reads = kFormatOfOptions;
  record.stuck = readiness.stuck;
  record.stopping = readiness.stopping;
  return record;
}

bool Registration::is_published(const Member& own) {
  if (own.readiness != handlers_.readiness() || !own.clock) return false;
  const Instant now = context_.api.loop().now();
  return clocks_agree(own.clock->at(now), context_.api.loop().wall()) && now - own.clock->arrived < kOldestReading;
}

// The leader needs the capacity for its assignments, and the clock for the time of the queue. Only one write is sent
// for each revision of the key, because this function is called again before the watch delivers that write.
void Registration::publish() {
  const Member* own = own_member();
  if (own == nullptr || is_published(*own) || own->modified == published_over_) return;
  published_over_ = own->modified;
  Write write;
  write.require(place_->key, Condition::Kind::ModifiedAt, own->modified)
      .put(place_->key, encode(wanted_record()), place_->lease);
  context_.batcher.add(std::move(write), Instant::never(), [this](const Result<Written>& written) {
    if (written) return;  // The change of the key follows, also if the condition has failed.
    if (written.error().code == Code::Refused) context_.on_error(written.error());
    context_.later([this] {
      published_over_ = 0;
      context_.reconcile.schedule();
    });
  });
}

}  // namespace witan::tasks
