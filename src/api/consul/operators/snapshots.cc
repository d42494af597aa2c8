// /v1/snapshot
#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "api/consul/acl/gate.h"
#include "api/consul/check_sealer.h"
#include "api/consul/operators/endpoints.h"
#include "api/consul/operators/restoration.h"
#include "api/consul/operators/restore_growth.h"
#include "api/consul/operators/secrets.h"
#include "api/consul/queries.h"
#include "core/store/feature_level.h"
#include "services/mesh/roots.h"

namespace witan::api::consul {
namespace {

// Calls Job::step() once in each turn until it returns true, and then passes the job to `done`. Stops the job if its
// memory is not available.
template <class Job, class Done>
void run_snapshot_job(Context& context, std::unique_ptr<Job> job, Done done) {
  const Result<bool> finished = job->step();
  if (!finished) return done(std::move(job), finished.error());
  if (!job->share.resize(job->memory())) {
    return done(std::move(job), fail(Code::Exhausted, "the member has too little free memory for this snapshot"));
  }
  if (*finished) return done(std::move(job), Result<>());
  context.loop.post(context.guard.wrap([&context, job = std::move(job), done = std::move(done)]() mutable {
    run_snapshot_job(context, std::move(job), std::move(done));
  }));
}

// Empty without a signer.
Result<std::string> saved_signer(const View& view, const auth::Tables& tables) {
  const store::VersionRef signer = view.find(mesh::kSignerKey);
  if (!signer) return "";
  return signer_for_snapshot(signer->value, {tables.settings.sealing_secret, view.options().mesh.secrets});
}

// Selects the records from the keys at one revision.
class SaveJob {
 public:
  SaveJob(const View& view, const auth::Tables& tables)
      : share(view.options().memory), keys_(view.keys()), kv_root_(view.kv_root()), seal_(view.seal()),
        access_(access_for_snapshot(tables)), roots_(view.find(mesh::kRootsKey)), signer_(saved_signer(view, tables)),
        cursor_(keys_.below(prefix_of(kind_))) {}

  Result<bool> step() {
    for (size_t count = 0; count < 256 && cursor_.size() > 0; ++count) TRY(add(cursor_.take()));
    if (cursor_.size() > 0) return false;
    if (kind_ == ArchiveRecord::kLastKind) {
      TRY(add_secrets());
      return true;
    }
    kind_ = static_cast<ArchiveRecord::Kind>(static_cast<int>(kind_) + 1);
    cursor_ = keys_.below(prefix_of(kind_, kv_root_));
    return false;
  }
  size_t memory() const { return writer.memory() + opened_bytes_ + access_.size() + wire::Gzip::kMemory; }

  env::MemoryShare share;
  ArchiveWriter writer;  // refers to the members below

 private:
  Result<> add_secrets() {
    if (!signer_) return signer_.error();
    if (roots_ && !signer_->empty()) TRY(writer.add({ArchiveRecord::Kind::Authority, {}, roots_->value, *signer_}));
    return access_.is_null() ? Result<>() : writer.add({ArchiveRecord::Kind::Access, {}, access_, {}});
  }

  Result<> add(const View::Keys::Item& item) {
    const auto& [key, version] = item;
    if (version->lease != store::LeaseId(0) && kind_ != ArchiveRecord::Kind::Session) return {};
    ArchiveRecord record{kind_, key.view().substr(prefix_of(kind_, kv_root_).size()), version->value, {}};
    // Another cluster could not open a seal.
    if (std::optional<std::string> value = seal_.opened(key, version->value)) {
      opened_bytes_ += value->size();
      record.value = opened_.emplace_back(std::move(*value));
    }
    if (kind_ == ArchiveRecord::Kind::Entry) {
      const auto attributes = keys_.find(below(kAttributes, key));
      if (attributes != keys_.end() && belongs_to(cell_of(attributes->second), cell_of(version))) {
        record.attributes = attributes->second->value;
      }
    }
    return record.is_valid() ? writer.add(record) : Result<>();
  }

  const View::Keys keys_;
  const std::string kv_root_;
  const discovery::CheckSeal seal_;
  const Blob access_;
  const store::VersionRef roots_;
  const Result<std::string> signer_;
  std::deque<std::string> opened_;  // the values of checks with secrets
  size_t opened_bytes_ = 0;
  ArchiveRecord::Kind kind_ = ArchiveRecord::Kind::Node;
  View::Keys::Cursor cursor_;
};

void save_view(Context& context, Respond respond) {
  const View& view = context.live.view();
  Reply reply{.content_type = "application/x-gzip", .slow_rows = true, .binary = true};
  reply.headers = index_headers(context.live, view.revision().value);
  auto done = [&context, reply = std::move(reply), index = view.revision().value, respond = std::move(respond)](
                  std::unique_ptr<SaveJob> job, const Result<>& selected) mutable {
    if (!selected) return respond(selected.error());
    reply.rows =
        job->writer.start(index, context.member->view().term, context.loop.wall(), context.member->cluster_id());
    reply.row = [job = std::move(job)](size_t) { return job->writer.next(); };
    respond(std::move(reply));
  };
  run_snapshot_job(context, std::make_unique<SaveJob>(view, context.gate.access().judge().tables()), std::move(done));
}

struct RestoreJob {
  RestoreJob(const Options& options, const std::string& archive) : share(options.memory), reader(archive) {}
  Result<bool> step() { return growth ? growth->step() : reader.step(); }
  size_t memory() const { return reader.memory(); }

  env::MemoryShare share;
  ArchiveReader reader;
  std::optional<RestoreGrowth> growth;  // while the complete archive is compared with the quotas
  bool is_repair = false;  // the result fits the cluster's memory quota, or is no larger than the present data
  std::optional<Restoration> restoration;
  Author author;
  const ArchiveRecord* authority = nullptr;  // null once it is restored
  std::optional<auth::Tables> access;        // likewise
};

// Finds the records with secrets, and checks that this member can open them.
Result<> find_secrets(const Context& context, RestoreJob& job) {
  for (const ArchiveRecord& record : job.reader.records()) {
    if (record.kind == ArchiveRecord::Kind::Authority) job.authority = &record;
    if (record.kind == ArchiveRecord::Kind::Access) job.access = auth::decode_tables(record.value);
  }
  if (job.authority != nullptr)
    TRY(signer_from_snapshot(job.authority->attributes, {"trial", context.live.view().options().mesh.secrets}));
  return {};
}

void restore_authority(Context& context, const std::shared_ptr<RestoreJob>& job, Function<void(Result<>)> done) {
  const auto plan = [&context, job, record = std::exchange(job->authority, nullptr)](Draft& draft) -> Result<> {
    const std::string& secret = context.gate.access().judge().tables().settings.sealing_secret;
    const std::string signer =
        TRY(signer_from_snapshot(record->attributes, {secret, draft.view().options().mesh.secrets}));
    if (job->is_repair) draft.keep_health();
    draft.put_if_different(mesh::kRootsKey, record->value);
    draft.put_if_different(mesh::kSignerKey, signer);
    return {};
  };
  store_sealing_secret(context, context.guard.wrap([&context, plan, done = std::move(done)](Result<> stored) mutable {
    stored ? context.committer.run(plan, std::move(done)) : done(std::move(stored));
  }));
}

// The member is the author from here on, because the restore may remove the token of its caller.
void restore_some_access(Context& context, const std::shared_ptr<RestoreJob>& job, Function<void(Result<>)> done) {
  job->author = {};
  const auto plan = [&context, job](const auth::Tables& own, auth::Change& change) -> Result<> {
    if (!job->restoration->is_current(context.live.view())) return fail(Code::Refused, "another restore has begun");
    const bool has_step = job->access && plan_access_step(own, *job->access, change);
    if (!has_step) job->access.reset();
    return {};
  };
  context.gate.access().changes().run(std::string(auth::kMemberSubject), plan, std::move(done));
}

void continue_restore(Context& context, const std::shared_ptr<RestoreJob>& job, Respond respond) {
  auto done = [&context, job, respond = std::move(respond)](const Result<>& committed) mutable {
    Restoration& restoration = *job->restoration;
    if (!committed && !restoration.started()) return respond(committed.error());
    if (!committed) {
      const std::string message =
          fmt::format("the restore stopped half-way, and the data is a mixture of both states; repeat the restore: {}",
                      committed.error().message);
      context.log.error("{}", message);
      return respond(fail(Code::Unknown, message));
    }
    // A restore that has begun continues without its client, because the data would stay a mixture of both states.
    job->author.requester = {};
    restoration.advance();
    if (!restoration.finished()) return continue_restore(context, job, std::move(respond));
    context.log.info("restored a snapshot of Consul's data with {} records", job->reader.records().size());
    respond(empty_reply());
  };
  if (job->restoration->has_only_its_mark_left()) {
    if (job->authority != nullptr) return restore_authority(context, job, std::move(done));
    if (job->access) return restore_some_access(context, job, std::move(done));
  }
  context.committer.run(
      [job](Draft& draft) {
        draft.author() = job->author;
        draft.ignore_prefixes();
        if (job->is_repair) draft.keep_health();  // passes the alarm NOSPACE, and grants leases from the reserve
        return job->restoration->plan(draft);
      },
      std::move(done));
}

// Clients remember the indexes of the cluster that made the snapshot. If this cluster is behind that cluster, its
// revision rises first, so that no index of a restored entry goes back (core B5).
void raise_and_restore(Context& context, const std::shared_ptr<RestoreJob>& job, Respond respond) {
  const store::Revision saved(static_cast<int64_t>(std::min<uint64_t>(job->reader.meta().index, INT64_MAX)));
  const bool raises = saved > context.live.view().revision();
  // An attempt that stopped half-way has raised the revision, but not yet the indexes of all entries.
  const bool was_raised = context.member->view().skipped.contains(saved);
  job->restoration.emplace(job->reader.records(), raises || was_raised ? saved : store::Revision(0));
  if (!raises) return continue_restore(context, job, std::move(respond));
  auto raised = [&context, job, respond = std::move(respond)](const node::Outcome& outcome) mutable {
    if (std::holds_alternative<node::Done>(outcome)) return continue_restore(context, job, std::move(respond));
    respond(fail(Code::Unavailable, "nothing was restored: No cluster leader"));
  };
  context.member->propose(node::Caller::of(auth::kMemberSubject, job->author.requester),
                          store::RestoreStep{.kind = store::RestoreStep::Kind::Raise, .above = saved},
                          context.guard.wrap(std::move(raised)));
}

// A restore that is no repair still runs, with ordinary writes, because a compaction of the history may make room.
void compare_with_memory_quota(Context& context, const std::shared_ptr<RestoreJob>& job, Respond respond) {
  context.member->status(
      context.guard.wrap([&context, job, respond = std::move(respond)](const node::Status& status) mutable {
        const int64_t room = std::max<int64_t>(status.quota_bytes - status.counted_bytes, 0);
        job->is_repair = status.quota_bytes == 0 || job->growth->added_bytes() <= room;
        job->growth.reset();
        raise_and_restore(context, job, std::move(respond));
      }));
}

void restore_within_quotas(Context& context, std::unique_ptr<RestoreJob> job, Respond respond) {
  auto done = [&context, respond = std::move(respond)](std::unique_ptr<RestoreJob> judged,
                                                       const Result<>& fits) mutable {
    if (!fits) return respond(fail(fits.error().code, "nothing was restored: " + fits.error().message));
    compare_with_memory_quota(context, std::move(judged), std::move(respond));
  };
  auto judge = [&context, job = std::move(job),
                done = std::move(done)](std::vector<store::PrefixQuota> quotas) mutable {
    job->growth.emplace(job->reader.records(), context.live.view(), std::move(quotas));
    run_snapshot_job(context, std::move(job), std::move(done));
  };
  context.member->quotas(context.guard.wrap(std::move(judge)));
}

// The view and the quotas must be current, because no commit checks the verdict. A member that lags would also take a
// snapshot of its own cluster for a newer one.
void start_restore(Context& context, std::unique_ptr<RestoreJob> job, Respond respond) {
  context.live.sync(context.guard.wrap(
      [&context, job = std::move(job), respond = std::move(respond)](const Result<>& synced) mutable {
        if (!synced) return respond(synced.error());
        restore_within_quotas(context, std::move(job), std::move(respond));
      }));
}

}  // namespace

void save_snapshot(const Request& request, Context& context, Respond respond) {
  const Result<QueryOptions> options = parse_query_options(request.target);
  if (!options) return respond(options.error());
  if (options->stale() && context.live.view().ready()) return save_view(context, std::move(respond));
  // The member may learn only now that access control is on.
  context.live.sync(context.guard.wrap(
      [&context, credentials = request.credentials, respond = std::move(respond)](const Result<>& synced) mutable {
        if (!synced) return respond(synced.error());
        const Result<Clearance> clearance = context.gate.identify(credentials);
        if (!clearance) return respond(clearance.error());
        const Result<> allowed = clearance->check({auth::Resource::Acl, auth::Verb::Write}, context.live.view());
        allowed ? save_view(context, std::move(respond)) : respond(allowed.error());
      }));
}

void restore_snapshot(const Request& request, Context& context, Respond respond) {
  auto done = [&context, author = request.author, respond = std::move(respond)](std::unique_ptr<RestoreJob> job,
                                                                                Result<> verified) mutable {
    if (verified) verified = find_secrets(context, *job);
    if (!verified) return respond(fail(verified.error().code, "nothing was restored: " + verified.error().message));
    job->author = std::move(author);
    start_restore(context, std::move(job), std::move(respond));
  };
  run_snapshot_job(context, std::make_unique<RestoreJob>(context.live.view().options(), request.body), std::move(done));
}

}  // namespace witan::api::consul
