#include "simulation/sim/program.h"

#include <optional>
#include <utility>

#include <fmt/format.h>

#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

constexpr Duration kRequestTimeout = seconds(5);

std::string library_key(const std::string& name) { return std::string(kLibraryPrefix) + name; }

verify::WatchEvent recorded(const client::Event& event) {
  const client::KeyValue& kv = event.kv;
  return {.deleted = event.type == client::EventType::Delete,
          .key = kv.key,
          .now = {.value = kv.value,
                  .create_revision = kv.create_revision,
                  .mod_revision = kv.mod_revision,
                  .version = kv.version,
                  .lease = kv.lease},
          .previous = {}};
}

}  // namespace

Program::Program(Scheduler& scheduler, Channel& channel, History& history, ProgramOptions options, Rng rng)
    : scheduler_(scheduler), channel_(channel), history_(history), options_(std::move(options)),
      api_(channel.loop(), channel, options_.members, std::move(rng)),
      session_(api_, client::SessionOptions{.ttl = options_.ttl}) {
  if (history.program_user) api_.set_user(*history.program_user);
  sample();
}

Program::~Program() = default;

// The program is asked at world times and not on its loop, because it could act at any time on what the library says.
void Program::sample() {
  if (const client::LeaseId lease = session_.lease(); lease != 0) history_.counted_on[lease] = now();
  for (const auto& [ticket, held] : held_) {
    if (session_.holds(held.place.lease)) record_of(held).until = now();
  }
  scheduler_.after(kSampling, guard_.wrap([this] { sample(); }));
}

// ---- Locks and elections ------------------------------------------------------------------------

verify::HoldingHistory& Program::queue_of(const std::string& name) {
  verify::HoldingHistory& queue = history_.holdings[name];
  queue.prefix = library_key(name) + "/";
  queue.protected_key = library_key("data/" + name);
  return queue;
}

client::Ticket Program::enter(Recipe recipe, const std::string& name, Duration patience,
                              Function<void(Result<client::Ticket>)> done) {
  const Instant limit = patience == kForever ? Instant::never() : channel_.now() + patience;
  auto entered = [this, recipe, name, done = std::move(done)](const Result<client::Place>& place) mutable {
    if (!place) return done(std::unexpected(place.error()));
    on_granted(recipe, name, *place);
    done(place->ticket);
  };
  if (recipe == Recipe::Lock) return client::Mutex(session_, library_key(name)).lock(limit, std::move(entered));
  return client::Election(session_, library_key(name)).campaign(unique_value(), limit, std::move(entered));
}

void Program::on_granted(Recipe recipe, const std::string& name, const client::Place& place) {
  std::vector<verify::Holding>& holdings = queue_of(name).holdings;
  held_.emplace(place.ticket, Held{.name = name, .index = holdings.size(), .place = place});
  holdings.push_back({.holder = options_.name,
                      .key = place.key,
                      .create_revision = place.create_revision,
                      .granted = place.granted,
                      .token = recipe == Recipe::Lock ? client::Mutex::token(place) : client::Election::token(place),
                      .from = now(),
                      .until = now(),
                      .values = {}});
}

bool Program::holds(client::Ticket ticket) const {
  const auto held = held_.find(ticket);
  return held != held_.end() && session_.holds(held->second.place.lease);
}

void Program::write(client::Ticket ticket, Function<void(bool)> done) {
  const Held& held = held_.at(ticket);
  std::string value = unique_value();
  record_of(held).values.push_back(value);
  client::TxnRequest request;
  request.compare = {held.place.owns()};
  request.success = {{client::PutRequest{.key = queue_of(held.name).protected_key, .value = std::move(value)}}};
  api_.txn(request, kRequestTimeout, [done = std::move(done)](const Result<client::TxnResponse>& response) mutable {
    done(response && response->succeeded);
  });
}

void Program::proclaim(client::Ticket ticket) {
  const Held& held = held_.at(ticket);
  client::Election(session_, library_key(held.name))
      .proclaim(held.place, unique_value(), kRequestTimeout, [](const Result<>&) {});
}

void Program::leave(client::Ticket ticket, Function<void()> left) {
  const auto held = held_.find(ticket);
  if (held != held_.end()) {
    if (session_.holds(held->second.place.lease)) record_of(held->second).until = now();
    held_.erase(held);
  }
  session_.queue().leave(ticket, std::move(left));
}

void Program::observe(const std::string& name) {
  const std::string observer = fmt::format("{} observer {}", options_.name, observers_.size());
  const auto on_change = [this, name, observer](const std::optional<client::Leader>& leader) {
    if (leader) queue_of(name).observers[observer].push_back(leader->token);
    reports_leader_[observer] = leader.has_value();
  };
  observers_.push_back(std::make_unique<client::Observer>(api_, library_key(name), on_change, [](const Error&) {}));
}

// ---- Keys ---------------------------------------------------------------------------------------

void Program::put(const std::string& key, Function<void(verify::CallOutcome)> done) {
  const std::string value = unique_value();
  verify::Call call{
      .client = options_.number, .operation = verify::Put{.key = key, .value = value}, .invoked = now(), .reply = {}};
  const auto finish = [this](verify::Call ended, const Result<client::PutResponse>& response) {
    ended.returned = now();
    if (response) {
      ended.outcome = verify::CallOutcome::Ok;
      ended.reply = {.revision = response->header.revision, .answer = verify::PutReply{}};
    } else if (client::certainly_not_done(response.error())) {
      ended.outcome = verify::CallOutcome::Failed;
    }
    history_.calls.push_back(ended);
    return ended.outcome;
  };
  api_.put({.key = key, .value = value}, kRequestTimeout,
           [finish, call = std::move(call), done = std::move(done)](
               const Result<client::PutResponse>& response) mutable { done(finish(std::move(call), response)); });
}

void Program::follow(const std::string& prefix) {
  followers_.push_back(std::make_unique<Follower>());
  followers_.back()->prefix = prefix;
  start(*followers_.back());
}

// Begins a new feed, also after a compaction has ended the watch.
void Program::start(Follower& follower) {
  history_.feeds.push_back({.name = fmt::format("{} watch {}", options_.name, history_.feeds.size()),
                            .begin = follower.prefix,
                            .end = client::prefix_end(follower.prefix)});
  verify::Feed* feed = &history_.feeds.back();
  follower.feed = feed;
  client::Watch::Handlers handlers;
  handlers.on_start = [feed](client::Revision revision) { feed->start = revision; };
  handlers.on_batch = [feed](const client::WatchBatch& batch) {
    verify::FeedBatch& delivered = feed->batches.emplace_back();
    delivered.revision = batch.revision;
    for (const client::Event& event : batch.events) delivered.events.push_back(recorded(event));
  };
  handlers.on_end = [this, &follower](const client::WatchEnd& end) {
    if (end.error.code == Code::OutOfRange) return start(follower);
    follower.error = end.error.message;
  };
  follower.watch = std::make_unique<client::Watch>(
      api_, client::WatchOptions{.key = feed->begin, .range_end = feed->end}, std::move(handlers));
}

std::string Program::unfinished(const verify::Truth& truth) const {
  if (!session_.closed()) return options_.name + ": the end of its session";
  const std::string prefix(kLibraryPrefix);
  for (const verify::KeyVersion& kv : truth.range(prefix, verify::end_of_prefix(prefix), truth.revision())) {
    if (kv.version.lease != 0) return fmt::format("{} still exists", verify::printable(kv.key));
  }
  // All leaders have resigned, because their keys are gone.
  for (const auto& [observer, reports] : reports_leader_) {
    if (reports) return fmt::format("{} still reports a leader", observer);
  }
  for (const auto& follower : followers_) {
    const verify::Feed& feed = *follower->feed;
    if (!follower->error.empty()) return fmt::format("{} was refused: {}", feed.name, follower->error);
    const int64_t missing = truth.next_change(feed.begin, feed.end, feed.revision());
    if (missing != 0) return fmt::format("{}: the change of revision {}", feed.name, missing);
  }
  return "";
}

}  // namespace witan::sim
