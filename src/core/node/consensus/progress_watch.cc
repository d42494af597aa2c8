#include "core/node/consensus/progress_watch.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "core/raft/quorum.h"

namespace witan::node {
namespace {

// The writes of members on one slow disk do not all wait at the same moment, so a wait is reported for a while.
constexpr int kSlowDiskCountsForElections = 3;
// One client may have to try each follower in turn before enough of them have complained.
constexpr int kComplaintCountsForElections = 20;
// Ten minutes by default. A follower cannot test the paths that it would need as a leader, so only time restores trust.
constexpr int kRetreatCountsForElections = 600;
// A leader that commits so much while one entry waits is busy, and not behind a narrow link. Its load would follow the
// leadership.
constexpr size_t kBytesOfBusyLeader = size_t{1} << 20;

// The marks of a WaitMeter cover 100 seconds with the default heartbeat.
constexpr size_t kMostMarks = 1000;

bool is_quorum(const raft::Configuration& configuration, const auto& includes) {
  const auto vote_of = [&](MemberId voter) { return std::optional<bool>(includes(voter)); };
  return raft::Quorum(configuration).tally(vote_of) == raft::Ballot::Won;
}

}  // namespace

// Under load some work always waits. So each sample marks the work that has appeared, and the age is that of the oldest
// mark that is not done. Work that has appeared since the last sample has not waited yet.
void WaitMeter::sample(Duration passed, raft::Index done, raft::Index wanted) {
  clock_ += passed;
  if (done >= wanted) marks_.clear();
  while (!marks_.empty() && marks_.front().last <= done) marks_.pop_front();
  wait_.age = marks_.empty() ? Duration::zero() : clock_ - marks_.front().at;
  wait_.idle = !marks_.empty() && done == done_ ? wait_.idle + passed : Duration::zero();
  done_ = done;
  if (wanted <= (marks_.empty() ? done : marks_.back().last)) return;
  // The newest work then counts as younger than it is, but only behind work that is far beyond every limit.
  if (marks_.size() == kMostMarks) marks_.pop_back();
  marks_.push_back({wanted, clock_});
}

void CallMeter::sample(Duration passed, const LeaderCalls::Counts& counts, Duration retry_time) {
  const LeaderCalls::Counts before = std::exchange(last_, counts);
  failure_counts_for_ = counts.failed != before.failed ? retry_time : failure_counts_for_ - passed;
  const bool is_answered = counts.answered != before.answered;
  if (is_answered || failure_counts_for_ < Duration::zero()) failure_counts_for_ = {};
  const bool has_waited = (before.open > 0 && counts.open > 0) || failure_counts_for_ > Duration::zero();
  idle_ = has_waited && !is_answered ? idle_ + passed : Duration::zero();
}

void ProgressWatch::start(peer::Peers& peers) {
  peers_ = &peers;
  sampled_ = now();
  sample();
}

void ProgressWatch::on_report(MemberId from, const raft::Report& report) {
  if (parts_.driver.raft().configuration().find(from) == nullptr) return;
  // Behind a narrow link, the reports that come with entries are far older than those that come with heartbeats.
  const raft::Index applied = std::max(report.applied, heard_[from].report.applied);
  heard_[from] = {report, now()};
  heard_[from].report.applied = applied;
}

void ProgressWatch::on_committed(std::span<const raft::Entry> entries) {
  for (const raft::Entry& entry : entries) committed_bytes_ += entry.data.size();
  if (committed_bytes_ < kBytesOfBusyLeader) return;
  committed_bytes_ = 0;
  commit_ = {};
}

// The reports stay, because what the others have applied is true under any leader.
void ProgressWatch::forget_leader() {
  commit_ = {};
  led_for_ = {};
  forwards_ = CallMeter(parts_.calls.forwards());
  questions_ = CallMeter(parts_.calls.questions());
  forwarding_stalled_at_.reset();
  complaint_counts_until_ = Instant();
  snapshot_after_.reset();
  for (auto& [member, heard] : heard_) heard.report.complains = false;
  if (peers_ == nullptr) return;
  peers_->set_report(own_report());
  // Clients that learn of the leader must not find the member still refusing them.
  if (!progress_.serves()) timer_.start(Duration::zero(), [this] { sample(); });
}

void ProgressWatch::sample() {
  timer_.start(parts_.driver.options().heartbeat, [this] { sample(); });
  const raft::Configuration& configuration = parts_.driver.raft().configuration();
  std::erase_if(heard_, [&](const auto& one) { return configuration.find(one.first) == nullptr; });
  // After a pause of the whole process, the results of the waiting work may just be behind this timer. So a long gap
  // between two samples counts only in part.
  measure_waits(std::min(now() - std::exchange(sampled_, now()), election() / 2));
  if (now() >= retreats_count_until_) retreats_ = 0;
  const Judgement judgement = judge_progress(facts(), {election(), parts_.leaves_when_slow});
  publish(judgement);
  steer_raft(judgement);
  peers_->set_report(own_report());
}

// ---- Facts

void ProgressWatch::measure_waits(Duration passed) {
  const raft::Raft& raft = parts_.driver.raft();
  const bool leads = parts_.driver.is_leader();
  const bool has_leader = parts_.driver.status().leader != kNoMember;
  leaderless_ = has_leader ? Duration::zero() : leaderless_ + passed;
  led_for_ = has_leader ? led_for_ + passed : Duration::zero();
  raft::Index applied_elsewhere;
  for (const auto& [member, heard] : heard_) applied_elsewhere = std::max(applied_elsewhere, heard.report.applied);
  // A new leader has all entries, so it is not behind while it waits for its first commit.
  if (leads) applied_elsewhere = std::min(applied_elsewhere, raft.commit_index());
  behind_.sample(passed, raft.applied_index(), applied_elsewhere);
  apply_.sample(passed, raft.applied_index(), raft.commit_index());
  unconfirmed_for_ = unconfirmed_ > 0 ? unconfirmed_for_ + passed : Duration::zero();
  if (leads) commit_.sample(passed, raft.commit_index(), raft.last_index());
  // No index moves while a snapshot is received and loaded, so only the age limits that time.
  if (snapshot_after_ != raft.applied_index()) snapshot_after_.reset();
  if (snapshot_after_) behind_.clear_idle();
  if (has_leader) {
    forwards_.sample(passed, parts_.calls.forwards(), election());
    questions_.sample(passed, parts_.calls.questions(), election());
    if (forwarding() >= idle_limit(election())) forwarding_stalled_at_ = now();
  }

  const Duration disk = parts_.log.busy_for();
  if (disk >= election() / 2) slow_disk_counts_until_ = now() + kSlowDiskCountsForElections * election();
  if (disk >= election() && !has_logged_disk_ && !parts_.log.is_lost()) {
    parts_.logger.warn("the disk of the log has not responded for {} ms", disk / milliseconds(1));
  }
  has_logged_disk_ = disk >= election();
}

ProgressFacts ProgressWatch::facts() const {
  const RaftDriver& driver = parts_.driver;
  return {.is_sole_voter = raft::Quorum(driver.raft().configuration()).is_only(driver.self()),
          .leads = driver.is_leader(),
          .has_lost_directory = parts_.log.is_lost(),
          .leaderless = leaderless_,
          .disk = parts_.log.busy_for(),
          .apply = apply_.wait().idle,
          .mute_state = unconfirmed_for_,
          .behind = behind_.wait(),
          .forwarding = forwarding(),
          .stall_before = progress_.stall,
          .since_forwarding_stalled = forwarding_stalled_at_ ? now() - *forwarding_stalled_at_ : Duration::max(),
          .commit = commit_.wait(),
          .fails_followers = driver.is_leader() && fails_followers(),
          .others_can_lead = driver.is_leader() && others_can_lead(),
          .recent_retreats = retreats_};
}

const raft::Report* ProgressWatch::fresh_report(MemberId member) const {
  const auto found = heard_.find(member);
  return found != heard_.end() && now() - found->second.at < election() ? &found->second.report : nullptr;
}

// One complaint may be the follower's own fault. The leader is the suspect if the members that it serves are no quorum.
bool ProgressWatch::fails_followers() const {
  const auto complains = [this](const auto& one) { return fresh_report(one.first) && one.second.report.complains; };
  if (std::ranges::none_of(heard_, complains)) return false;
  return !is_quorum(parts_.driver.raft().configuration(), [this](MemberId voter) {
    const raft::Report* const report = fresh_report(voter);
    return voter == parts_.driver.self() || (report != nullptr && !report->complains);
  });
}

// A voter that this leader does not hear may be sound. But a sound majority shares a voter with the quorum that the
// leader hears, and that voter reports that it reaches the others.
bool ProgressWatch::others_can_lead() const {
  const raft::Configuration& configuration = parts_.driver.raft().configuration();
  const auto reaches_others = [&](const auto& one) {
    return configuration.is_voter(one.first) && fresh_report(one.first) && !one.second.report.needs_leader_for_quorum;
  };
  return std::ranges::any_of(heard_, reaches_others) && is_quorum(configuration, [this](MemberId voter) {
           const raft::Report* const report = fresh_report(voter);
           return voter != parts_.driver.self() && (report == nullptr || !report->has_slow_disk);
         });
}

raft::Report ProgressWatch::own_report() const {
  const RaftDriver& driver = parts_.driver;
  const auto is_reached = [&](MemberId voter) {
    return voter != driver.status().leader && (voter == driver.self() || peers_->connected(voter));
  };
  return {.applied = driver.raft().applied_index(),
          .has_slow_disk = parts_.log.is_lost() || now() < slow_disk_counts_until_,
          .needs_leader_for_quorum = !is_quorum(driver.raft().configuration(), is_reached),
          .complains = now() < complaint_counts_until_,
          .avoids_leading = judgement_.campaign_delay > Duration::zero(),
          .knows_clocks = driver.is_leader(),
          .clock_error_ms = driver.is_leader() ? parts_.clock.own_error_ms(now(), driver.loop().wall()) : 0};
}

bool ProgressWatch::avoids_leading(MemberId member) const {
  const auto found = heard_.find(member);
  return found != heard_.end() && found->second.report.avoids_leading;
}

// ---- Consequences

void ProgressWatch::publish(const Judgement& judgement) {
  MemberProgress next{
      .stall = judgement.stall, .disk_hangs = judgement.disk_hangs, .has_lost_directory = parts_.log.is_lost()};
  if (!next.serves()) {
    next.episode_began = progress_.serves() ? now() : progress_.episode_began;
    next.patience = idle_limit(election());
  }
  // Only a wait under the present leader is a complaint about that leader.
  const bool lacks_entries = next.stall == Stall::NoEntries && led_for_ >= idle_limit(election());
  if (next.stall == Stall::NoForwarding || lacks_entries) {
    complaint_counts_until_ = now() + kComplaintCountsForElections * election();
  }
  const MemberProgress before = std::exchange(progress_, next);
  if (next == before) return;
  if (next.has_lost_directory && !before.has_lost_directory) {
    parts_.logger.error(
        "the data directory was deleted or replaced, so this member stores nothing. Its memory may be the last copy of "
        "the data: see `witan status` before you stop it");
  }
  if (next.stall != before.stall && next.stall != Stall::None) {
    parts_.logger.warn("this member makes no progress{}: {}", next.serves() ? "" : ", and sends waiting clients away",
                       text_of(next.stall).reason);
  } else if (next.stall != before.stall) {
    parts_.logger.info("this member makes progress again");
  }
  ++unconfirmed_;
  parts_.on_change(progress_);
}

void ProgressWatch::steer_raft(const Judgement& judgement) {
  if (judgement.retreat == Retreat::StepDown) {
    ++retreats_;
    retreats_count_until_ = now() + kRetreatCountsForElections * election();
  }
  const Duration delay_before = std::exchange(judgement_, judgement).campaign_delay;
  if (judgement.campaign_delay != delay_before) parts_.driver.feed(raft::DelayCampaigns{judgement.campaign_delay});
  if (judgement.retreat == Retreat::None) return;
  parts_.driver.feed(raft::StepDown{std::string(judgement.retreat_reason), judgement.retreat == Retreat::Transfer});
}

void ProgressWatch::measure(env::MetricPage& page) const {
  constexpr env::Metric kStalled{"witan_member_stalled", env::MetricKind::Gauge,
                                 "1 while this member makes no progress, by cause."};
  constexpr env::Metric kDiskHangs{"witan_disk_hangs", env::MetricKind::Gauge,
                                   "1 while the log of this member accepts no writes."};
  page.add(kDiskHangs, progress_.disk_hangs ? 1 : 0);
  for (const StallText& text : std::span(kStallTexts).subspan(1)) {
    page.add(kStalled, &text == &text_of(progress_.stall) ? 1 : 0, fmt::format(R"(cause="{}")", text.label));
  }
}

}  // namespace witan::node
