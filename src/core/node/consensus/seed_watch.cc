#include "core/node/consensus/seed_watch.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/planted.h"

namespace witan::node {
namespace {

constexpr int kElectionsBetweenRounds = 10;  // by default below the usual interval of scrapes, 15 s
constexpr int kRoundsWithoutVisit = 3;       // after which a visitor is forgotten
constexpr size_t kMostVisitors = 16;

}  // namespace

SeedWatch::SeedWatch(const FinderOptions& options, RaftDriver& driver, peer::Peers& peers, Logger log)
    : options_(options), driver_(driver), peers_(peers), log_(std::move(log)), timer_(driver.loop()) {
  if (options.yields) timer_.start(options.election, [this] { ask(); });
}

void SeedWatch::set_serving(bool serves) {
  const Instant now = driver_.loop().now();
  if (serves && !first_served_) first_served_ = now;
  leaderless_since_ = serves ? std::nullopt : std::optional(now);
}

std::optional<founding::ServedSpan> SeedWatch::served() const {
  if (!first_served_) return std::nullopt;
  const auto ago_ms = [this](Instant then) { return (driver_.loop().now() - then) / milliseconds(1); };
  return founding::ServedSpan{ago_ms(*first_served_),
                              leaderless_since_ ? std::max<int64_t>(ago_ms(*leaderless_since_), 1) : 0};
}

void SeedWatch::on_call(const peer::Call& call) {
  const Result<Inquirer> caller = decode_inquirer(call.payload.view());
  const bool is_visitor = caller && caller->serving_cluster != 0 && caller->serving_cluster != options_.own.cluster_id;
  if (!is_visitor || !options_.yields || planted(Bug::OnlyOldSiteSeesBoth)) return;
  if (visitors_.size() < kMostVisitors || visitors_.contains(caller->serving_at))
    visitors_[caller->serving_at] = driver_.loop().now();
}

// Connected members are not asked, so a round in a healthy cluster costs only the query of DNS.
void SeedWatch::ask() {
  Inquiry::Question question{.skipped_seeds = {options_.own.self.address}};
  for (const raft::Member& member : driver_.raft().configuration().members) {
    if (peers_.connected(member.id)) question.skipped_seeds.insert(newest_address_of(member));
  }
  const Instant oldest_visit = driver_.loop().now() - kRoundsWithoutVisit * kElectionsBetweenRounds * options_.election;
  std::erase_if(visitors_, [&](const auto& visitor) { return visitor.second < oldest_visit; });
  for (const auto& [address, visited] : visitors_) question.addresses.insert(address);
  // A question to a visitor is no visit. Otherwise two clusters would report each other after a correction of DNS.
  question.inquirer_at_seeds =
      Inquirer{.serving_cluster = options_.own.cluster_id, .serving_at = options_.own.self.address};
  inquiry_.emplace(options_, driver_.loop(), peers_, std::move(question), [this] { on_progress(); });
}

void SeedWatch::on_progress() {
  if (!inquiry_->is_over()) return;
  std::map<uint64_t, std::string> others;
  for (const auto& [address, report] : inquiry_->reports()) {
    if (report.cluster_id == 0 || report.cluster_id == options_.own.cluster_id) continue;
    const bool is_earlier_release = report.is_before_lineages();  // may be serving, and cannot say so
    if (report.serves() || is_earlier_release) others.emplace(report.cluster_id, address);
  }
  for (const auto& [cluster, address] : others) {
    if (others_.contains(cluster)) continue;
    log_.error("the cluster {:x} serves at {}, {} this cluster {:x}: stop one of the two, or correct DNS", cluster,
               address, inquiry_->seeds().contains(address) ? "which is a seed of" : "and its seeds lead to",
               options_.own.cluster_id);
  }
  others_ = std::move(others);
  with_other_key_ = inquiry_->with_other_key();
  std::erase_if(with_other_key_, [this](const std::string& one) { return !inquiry_->seeds().contains(one); });
  is_at_seeds_ = inquiry_->seeds().empty() ? std::nullopt : std::optional(seeds_lead_here());
  timer_.start(kElectionsBetweenRounds * options_.election, [this] { ask(); });
}

// A seed may be another address of this member than the advertised one. The member has then answered itself.
bool SeedWatch::seeds_lead_here() const {
  const founding::ServerReport& own = options_.own;
  return inquiry_->seeds().contains(own.self.address) ||
         std::ranges::any_of(inquiry_->reports(), [&own](const auto& answer) {
           return answer.second.cluster_id == own.cluster_id && answer.second.id == own.id;
         });
}

void SeedWatch::measure(env::MetricPage& page) const {
  constexpr env::Metric kOther{
      "witan_other_cluster_serves", env::MetricKind::Gauge,
      "1 for each other cluster that serves at the seeds of this member, or has it as a seed."};
  constexpr env::Metric kOtherKey{"witan_seed_has_other_key", env::MetricKind::Gauge,
                                  "1 for each address of the seeds whose server has no cluster key of this member."};
  constexpr env::Metric kAtSeeds{"witan_member_at_seeds", env::MetricKind::Gauge,
                                 "1 if the seeds of the cluster file lead to this member."};
  if (is_at_seeds_) page.add(kAtSeeds, *is_at_seeds_ ? 1 : 0);
  for (const std::string& address : with_other_key_)
    page.add(kOtherKey, 1, fmt::format(R"(address="{}")", env::label_value(address)));
  for (const auto& [cluster, address] : others_)
    page.add(kOther, 1, fmt::format(R"(address="{}",cluster="{:x}")", env::label_value(address), cluster));
}

}  // namespace witan::node
