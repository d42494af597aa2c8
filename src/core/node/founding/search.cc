#include "core/node/founding/search.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/node/bootstrap.h"
#include "foundation/base/check.h"

namespace witan::node::founding {
namespace {

constexpr Duration kShortPause = milliseconds(100);
constexpr Duration kLongPause = seconds(1);  // after kImpatience with the same reason
constexpr Duration kImpatience = seconds(3);
constexpr Duration kRepeatReason = seconds(30);
// Longer than a round of another founder, who may still found the promised list on the reports of that round.
constexpr Duration kVoidPatience = seconds(8);

env::Address address_of_text(const std::string& text) { return env::parse_address(text).value_or(env::Address{text}); }

// The servers may also belong to the cluster that other founders have just restored.
std::string advice_for_restore(const std::vector<std::string>& servers) {
  return fmt::format(
      "servers with data answer at {}. If --restore-from must replace their cluster, stop these servers, and restart "
      "the founders",
      fmt::join(servers, ", "));
}

}  // namespace

Search::Search(Parts parts, BootstrapState known, Function<void(Result<Verdict>)> done)
    : parts_(std::move(parts)), known_(std::move(known)), done_(std::move(done)), timer_(parts_.loop) {
  timer_.start(Duration::zero(), [this] { begin_round(); });
}

// With a cluster file, a report has the time, so that judge() can make a server with a wrong clock wait.
const ServerReport& Search::report_to(std::string_view from) {
  if (const Result<env::Address> address = env::parse_address(from)) learn(address->text());
  if (known_.has_cluster_file) known_.own.clock = parts_.loop.wall();
  return known_.own;
}

void Search::learn(const std::string& address) {
  if (learned_.size() < kMostServers) learned_.insert(address);
}

// A round begins after the end of the last one, so that a later round never has an older report of a server.
void Search::begin_round() {
  CHECK(unanswered_ == 0);
  resolver_.resolve(known_.has_cluster_file ? seeds_of_file_ : listed_seeds_,
                    [this](const std::set<std::string>& resolved) { ask_all(resolved); });
}

void Search::ask_all(const std::set<std::string>& resolved) {
  const std::string& own = known_.own.self.address;
  // A single name stands for the list of all servers, which the verdict counts. The addresses of the other protocol
  // would count each server twice.
  std::set<std::string> machines;
  std::ranges::copy_if(resolved, std::inserter(machines, machines.end()),
                       [&](const std::string& one) { return one.starts_with('[') == own.starts_with('['); });
  const bool has_one_seed = listed_seeds_.size() - listed_seeds_.count(own) == 1;
  known_.seeds = has_one_seed && machines.size() > 1 ? machines : listed_seeds_;
  known_.seeds.insert(own);
  if (known_.has_cluster_file) {
    known_.seed_addresses = seeds_of_file_;
    known_.seed_addresses.insert(resolved.begin(), resolved.end());
  }

  std::set<std::string> addresses = std::exchange(learned_, {});
  addresses.insert(resolved.begin(), resolved.end());
  addresses.insert(known_.seeds.begin(), known_.seeds.end());
  for (const auto& [address, name] : known_.had_data) addresses.insert(address);
  addresses.insert(known_.promised.begin(), known_.promised.end());
  addresses.erase(own);
  round_.clear();
  unanswered_ = addresses.size();
  if (addresses.empty()) return end_round();
  for (const std::string& address : addresses) {
    parts_.messenger.ask_report(
        address_of_text(address), known_.own.self, guard_.wrap([this, address](Result<ServerReport> report) {
          if (report && report->cluster_id != 0 && report->cluster_id == known_.abandoned_cluster) {
            report = fail(Code::Unavailable, address + " still belongs to the cluster of --recover");
          }
          round_.emplace(address, std::move(report));
          --unanswered_;
          if (unanswered_ == 0) end_round();
        }));
  }
}

void Search::ignore_clusters_outside_seeds() {
  std::set<uint64_t> at_seeds;
  for (const auto& [address, report] : round_) {
    if (report && report->cluster_id != 0 && known_.seed_addresses.contains(address))
      at_seeds.insert(report->cluster_id);
  }
  if (at_seeds.empty()) return;
  std::erase_if(round_, [&at_seeds](const auto& answer) {
    return answer.second && answer.second->cluster_id != 0 && !at_seeds.contains(answer.second->cluster_id);
  });
}

void Search::end_round() {
  ignore_clusters_outside_seeds();
  learn_from_round();
  if (known_.has_cluster_file) known_.own.clock = parts_.loop.wall();
  const bool may_found = known_.own.expect != 0 && known_.had_data.empty();
  if (parts_.find_token && (may_found || !known_.own.founders.empty())) {
    // The reports are old after a long read.
    const Result<> settled = settle_token();
    return settled ? begin_round() : done_(settled.error());
  }
  Verdict verdict = judge(known_, round_);
  if (verdict.step == Verdict::Step::Join) return ask_to_join(std::move(verdict));
  if (verdict.step == Verdict::Step::Found) return done_(std::move(verdict));
  if (const Result<> updated = update_promise(verdict); !updated) return done_(updated.error());
  wait(verdict.reason);
}

void Search::learn_from_round() {
  known_.own.servers.clear();
  for (const auto& [address, report] : round_) {
    if (!report || report->datacenter != known_.own.datacenter) continue;
    learn(report->self.address);
    for (const std::string& other : report->servers) learn(other);
    for (const ReportedMember& member : report->members) learn(member.server.address);
    const bool has_room = known_.own.servers.size() < kMostServers;
    if (report->self.address == address && has_room) known_.own.servers.push_back(address);
    note_data(address, *report);
  }
}

// With a cluster file, a server that has lost its data may return at another address.
void Search::note_data(const std::string& address, const ServerReport& report) {
  if (report.cluster_id == 0) {
    std::erase_if(known_.had_data, [&](const auto& had) {
      return had.first == address || (known_.has_cluster_file && had.second == report.self.name);
    });
  } else if (known_.had_data.size() < kMostServers) {
    known_.had_data[address] = report.self.name;
  }
}

// A promise from before a restart may be for another backup.
Result<> Search::settle_token() {
  std::string token = TRY(std::exchange(parts_.find_token, nullptr)());
  const bool breaks_promise = !known_.own.founders.empty() && token != known_.own.token;
  known_.own.token = std::move(token);
  return breaks_promise ? withdraw_promise() : Result<>();
}

// The promise is durable before any server sees the proposal, because that server may found the cluster at once.
Result<> Search::update_promise(const Verdict& verdict) {
  if (verdict.is_void && verdict.reason == reason_ && parts_.loop.now() - reason_since_ >= kVoidPatience)
    return withdraw_promise();
  if (verdict.founders.empty() || parts_.loop.now() < parts_.earliest_promise) return {};
  // With a cluster file there is only one proposal. Without one, later proposals keep the promised addresses.
  // These addresses are the whole promise, so a later proposal needs no write.
  const bool is_first = known_.has_cluster_file || known_.promised.empty();
  if (!known_.has_cluster_file) known_.promised = addresses_of(verdict.founders);
  known_.own.founders = verdict.founders;
  Result<> stored = is_first ? store() : Result<>();
  if (!stored) known_.own.founders.clear();
  return stored;
}

// Only a server with a cluster file withdraws, so the promise is `own.founders`, and `promised` is unused.
Result<> Search::withdraw_promise() {
  CHECK(known_.has_cluster_file && known_.promised.empty());
  Rng rng = Rng(parts_.seed).fork(known_.own.self.directory_uuid);
  known_.own.self.directory_uuid = make_uuid(rng);
  known_.own.founders.clear();
  return store();
}

Result<> Search::store() const {
  const ServerReport& own = known_.own;
  if (!known_.has_cluster_file) return store_candidacy(parts_.disk, parts_.directory, {own.self, known_.promised});
  return store_candidacy(parts_.disk, parts_.directory,
                         {{"", own.self.name, own.self.directory_uuid}, {}, own.founders, own.token});
}

void Search::ask_to_join(Verdict verdict) {
  CHECK(verdict.cluster_id != 0 && !verdict.members.empty());
  const env::Address member = address_of_text(verdict.members[join_attempts_++ % verdict.members.size()]);
  const uint64_t cluster_id = verdict.cluster_id;
  auto answered = [this, verdict = std::move(verdict)](const Result<std::string>& admitted) mutable {
    if (!admitted) {
      wait("the cluster does not add this server yet: " + admitted.error().message);
      const bool is_logged = logged_ == parts_.loop.now();
      if (is_logged && known_.restore_source != 0) parts_.log.info("{}", advice_for_restore(verdict.members));
      return;
    }
    verdict.admission = *admitted;
    done_(std::move(verdict));
  };
  parts_.messenger.ask_to_join(member, cluster_id, known_, guard_.wrap(std::move(answered)));
}

void Search::wait(const std::string& reason) {
  const Instant now = parts_.loop.now();
  const bool is_new = reason != reason_;
  if (is_new) reason_since_ = now;
  if (is_new || now - logged_ >= kRepeatReason) {
    is_new ? parts_.log.info("waiting: {}", reason) : parts_.log.warn("still waiting: {}", reason);
    logged_ = now;
  }
  reason_ = reason;
  timer_.start(now - reason_since_ < kImpatience ? kShortPause : kLongPause, [this] { begin_round(); });
}

}  // namespace witan::node::founding
