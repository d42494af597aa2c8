#include "core/node/consensus/log_writer.h"

#include <algorithm>
#include <utility>

#include "foundation/base/planted.h"

namespace witan::node {
namespace {

// A sync takes 10 ms on a rotating disk. Five times as much also delays every write noticeably.
constexpr Duration kHealthyWrite = milliseconds(50);
// Older writes say nothing about the disk.
constexpr Duration kRecentWrites = std::chrono::minutes(5);

}  // namespace

LogWriter::LogWriter(std::unique_ptr<wal::Log> log, env::Loop& loop, env::Worker& worker)
    : log_(std::move(log)), loop_(loop), worker_(worker) {}

void LogWriter::write(raft::Persist persist) {
  queued_.push_back(std::move(persist));
  if (!busy_since_) start();
}

// Writes all queued persists with one write and one sync.
void LogWriter::start() {
  if (queued_.empty() || failed_once_) return;
  busy_since_ = loop_.now();
  if (is_lost_) return;
  struct Work {
    std::vector<raft::Persist> persists;
    Result<> result;
    bool uses_disk = false;
    bool is_lost = false;
  };
  auto work = std::make_shared<Work>();
  work->persists = std::exchange(queued_, {});
  worker_.run(
      [log = log_.get(), work] {
        std::vector<wal::Batch> batches;
        batches.reserve(work->persists.size());
        for (const raft::Persist& persist : work->persists) {
          std::optional<raft::Index> restart_after;
          if (persist.reset) restart_after = persist.reset->index;
          batches.push_back(wal::Batch{.hard_state = persist.hard_state,
                                       .cut_from = persist.cut_from,
                                       .entries = persist.entries,
                                       .restart_after = restart_after});
          if (!batches.back().empty()) work->uses_disk = true;
        }
        work->result = log->append(batches);
        work->is_lost = work->uses_disk && !log->is_in_place() && !planted(Bug::LostDirectoryUnnoticed);
      },
      [this, work, begun = *busy_since_] {
        is_lost_ = is_lost_ || work->is_lost;
        if (is_lost_) return;
        // Persists that only hold replies are frequent at a far member (core M3), and would hide a slow disk.
        if (work->uses_disk) count_write(begun);
        busy_since_.reset();
        if (!work->result) return fail_with(std::move(work->result.error()));
        start();
        if (planted(Bug::AcknowledgeBeforeSync)) return;
        for (raft::Persist& persist : work->persists) durable_(std::move(persist));
      });
  if (!planted(Bug::AcknowledgeBeforeSync)) return;
  loop_.post([this, work] {
    for (const raft::Persist& persist : work->persists) durable_(persist);
  });
}

void LogWriter::count_write(Instant begun) {
  const Instant now = loop_.now();
  writes_.add(now - begun);
  if (written_) written_(now - begun);
  if (now - std::exchange(last_write_, now) > kRecentWrites) recent_.reset();
  recent_ <<= 1;
  recent_[0] = now - begun > kHealthyWrite;
  if (slow_ && now - begun >= slow_limit_) slow_(begun, now);
}

void LogWriter::fail_with(Error error) {
  if (std::exchange(failed_once_, true)) return;
  if (failed_) failed_(std::move(error));
}

void LogWriter::read(raft::Index from, raft::Index to, size_t max_bytes,
                     Function<void(std::vector<raft::Entry>)> done) {
  auto found = std::make_shared<Result<std::vector<raft::Entry>>>();
  worker_.run([log = log_.get(), found, from, to, max_bytes] { *found = log->read(from, to, max_bytes); },
              [this, found, done = std::move(done)]() mutable {
                if (*found) return done(std::move(**found));
                if (unreadable_) unreadable_(found->error());
                done({});  // raft then sends a snapshot
              });
}

void LogWriter::compact(raft::Index index) {
  auto result = std::make_shared<Result<>>();
  // The names of a lost log may be those of other files.
  worker_.run(
      [log = log_.get(), result, index] {
        if (log->is_in_place()) *result = log->compact(index);
      },
      [this, result] {
        if (!*result) fail_with(std::move(result->error()));
      });
}

void LogWriter::watch_for_loss(Duration interval) {
  is_watching_ = true;
  watch_timer_.start(interval, [this, interval] {
    check_for_loss([this, interval] {
      if (is_watching_ && !is_lost_) watch_for_loss(interval);
    });
  });
}

void LogWriter::check_for_loss(Task done) {
  auto is_in_place = std::make_shared<bool>();
  worker_.run([log = log_.get(), is_in_place] { *is_in_place = log->is_in_place(); },
              [this, is_in_place, done = std::move(done)]() mutable {
                if (!*is_in_place) is_lost_ = true;
                done();
              });
}

void LogWriter::measure(env::MetricPage& page) const {
  constexpr env::Metric kWrites{"etcd_disk_wal_fsync_duration_seconds", env::MetricKind::Histogram,
                                "Time to write and sync a batch of the log."};
  constexpr env::Metric kSlowShare{"witan_disk_slow_sync_ratio", env::MetricKind::Gauge,
                                   "The share of the last 32 writes of the log that took more than 50 ms."};
  constexpr env::Metric kLost{"witan_data_directory_lost", env::MetricKind::Gauge,
                              "1 if the log of this member was deleted or replaced since its start."};
  page.add(kWrites, writes_);
  page.add(kLost, is_lost_ ? 1 : 0);
  const size_t slow = loop_.now() - last_write_ > kRecentWrites ? 0 : recent_.count();
  page.add(kSlowShare, static_cast<double>(slow) / static_cast<double>(recent_.size()));
}

// Earlier persists are in the write in progress or in the next one. Later writes are not awaited, because a follower of
// a busy leader always has one.
void LogWriter::drain(Task done) {
  is_watching_ = false;
  watch_timer_.cancel();
  worker_.run([] {},
              [this, done = std::move(done)]() mutable {
                if (!busy_since_) return done();
                worker_.run([] {}, std::move(done));
              });
}

}  // namespace witan::node
