#include "core/node/state/state_rebuild.h"

#include <utility>

#include "core/store/command.h"
#include "foundation/base/check.h"

namespace witan::node {

void StateRebuild::start(raft::Index target, uint32_t first_level, Done done) {
  CHECK(!job_, "a rebuild is running");
  job_ = std::make_shared<Job>();
  job_->target = target;
  job_->first_level = first_level;
  job_->done = std::move(done);
  sources_.when_durable(target, [this, job = job_] {
    if (job == job_) load(job);
  });
}

void StateRebuild::load(const std::shared_ptr<Job>& job) {
  sources_.load_snapshot([this, job](Result<std::optional<LoadedSnapshot>> loaded) {
    if (job != job_) return;
    if (!loaded) return job->done(std::unexpected(std::move(loaded.error())));
    job->store = *loaded ? std::move((*loaded)->store) : std::make_unique<store::Store>();
    job->store->assume_first_level(job->first_level);
    job->reached = raft::Index(job->store->applied_index());
    replay(job);
  });
}

void StateRebuild::replay(const std::shared_ptr<Job>& job) {
  constexpr size_t kSliceBytes = size_t{256} << 10;
  if (job->reached >= job->target) {
    job_.reset();
    return job->done(std::move(job->store));
  }
  sources_.read_log(job->reached + 1, job->target, kSliceBytes, [this, job](const std::vector<raft::Entry>& entries) {
    if (job != job_) return;
    if (auto applied = apply(*job, entries); !applied) return job->done(std::unexpected(std::move(applied.error())));
    replay(job);
  });
}

Result<> StateRebuild::apply(Job& job, const std::vector<raft::Entry>& entries) {
  if (entries.empty() || entries.front().index != job.reached + 1) {
    return fail(Code::Corrupt,
                fmt::format("the state cannot be rebuilt: entry {} is no longer in the log", job.reached + 1));
  }
  for (const raft::Entry& entry : entries) {
    if (entry.kind != raft::EntryKind::Command) {
      job.store->advance(entry.index.value);
    } else if (const auto command = store::decode(entry.data.view())) {
      job.store->apply(entry.index.value, *command, false);
    } else {
      return fail(Code::Corrupt,
                  fmt::format("entry {} of the log cannot be applied: {}", entry.index, command.error().message));
    }
    job.reached = entry.index;
  }
  return {};
}

}  // namespace witan::node
