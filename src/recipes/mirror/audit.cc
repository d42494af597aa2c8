#include "recipes/mirror/audit.h"

#include <map>
#include <utility>

#include <fmt/format.h>

#include "recipes/mirror/checkpoint.h"
#include "recipes/mirror/comparison.h"

namespace witan::mirror {
namespace {

constexpr size_t kMostAuditJobs = 16;  // at a time; each holds a value

client::RangeRequest keys_after(const std::string& prefix, client::Revision revision) {
  client::RangeRequest range = range_of(prefix);
  range.keys_only = true;
  range.min_mod_revision = revision + 1;
  return range;
}

}  // namespace

Error lost_right_to_write() { return {Code::Refused, "the destination: the leadership or the checkpoint has changed"}; }

// The first request fixes the revision of the audit. A key that changes later is left to the next audit, so the pages
// need no common revision.
Audit::Audit(const Clusters& clusters, const Authorship& authorship, std::vector<client::Compare> conditions,
             Handlers handlers)
    : clusters_(clusters), authorship_(authorship), conditions_(std::move(conditions)), handlers_(std::move(handlers)),
      pager_(clusters.destination, keys_after(clusters.prefixes.destination, authorship.checked()),
             client::Pager::Revisions::Latest) {
  auto begin = [this](const Result<client::TxnResponse>& response) {
    if (!response) return end(described("destination", response.error()));
    if (!response->succeeded) return end(lost_right_to_write());
    outcome_ = {.revision = response->header.revision, .has_found_keys = authorship_.has_unchecked_keys()};
    if (authorship_.has_written_all(outcome_.revision)) return end(outcome_);
    proceed();
  };
  const client::RangeRequest read{.key = checkpoint_key(clusters.prefixes.destination), .count_only = true};
  clusters.destination.txn({.compare = conditions_, .success = {{read}}}, kRequestTimeout, guard_.wrap(begin));
}

void Audit::proceed() {
  while (running_ < kMostAuditJobs && !jobs_.empty()) {
    Task job = std::move(jobs_.front());
    jobs_.pop_front();
    ++running_;
    job();
  }
  if (running_ > 0) return;
  if (pager_.finished()) return end(outcome_);
  pager_.read_page(kRequestTimeout, [this](const Result<client::RangeResponse>& page) {
    if (!page) return end(described("destination", page.error()));
    on_page(*page);
    proceed();
  });
}

void Audit::end_job() {
  --running_;
  proceed();
}

void Audit::end(Result<Outcome> outcome) { std::exchange(handlers_.done, nullptr)(std::move(outcome)); }

void Audit::on_page(const client::RangeResponse& page) {
  const Prefixes& prefixes = clusters_.prefixes;
  std::map<client::Revision, std::vector<std::string>> unknown;
  for (const client::KeyValue& kv : page.kvs) {
    if (kv.mod_revision <= authorship_.checked() || kv.mod_revision > outcome_.revision) continue;
    if (!prefixes.copy_of(prefixes.original_of(kv.key)) || is_local_report(kv.key, kv.lease)) continue;
    outcome_.has_found_keys = true;
    switch (authorship_.author_of(kv.mod_revision)) {
      case Authorship::Author::Mirror: break;
      case Authorship::Author::Other: add_jobs({kv.key}, kv.mod_revision, Conflict::Kind::Written); break;
      case Authorship::Author::Unknown: unknown[kv.mod_revision].push_back(kv.key); break;
    }
  }
  for (const auto& [revision, keys] : unknown) {
    jobs_.emplace_back([this, revision, keys] { find_author(revision, keys); });
  }
}

void Audit::add_jobs(const std::vector<std::string>& keys, client::Revision revision, Conflict::Kind kind) {
  for (const std::string& key : keys) {
    jobs_.emplace_back([this, key, revision, kind] { read_value({.key = key, .kind = kind}, revision); });
  }
}

// Each transaction of a mirror writes the checkpoint, so the history of that key shows the mirrors' revisions.
void Audit::find_author(client::Revision revision, std::vector<std::string> keys) {
  auto judge = [this, revision, keys = std::move(keys)](const Result<client::RangeResponse>& past) {
    if (!past && past.error().code != Code::OutOfRange) return end(described("destination", past.error()));
    if (!past) {
      add_jobs(keys, revision, Conflict::Kind::Uncertain);
    } else if (past->kvs.empty() || past->kvs.front().mod_revision != revision) {
      add_jobs(keys, revision, Conflict::Kind::Written);
    }
    end_job();
  };
  const client::RangeRequest read{
      .key = checkpoint_key(clusters_.prefixes.destination), .revision = revision, .keys_only = true};
  clusters_.destination.range(read, kRequestTimeout, guard_.wrap(std::move(judge)));
}

void Audit::read_value(Conflict conflict, client::Revision revision) {
  const client::RangeRequest read{.key = conflict.key};
  auto take = [this, conflict = std::move(conflict), revision](Result<client::RangeResponse> found) mutable {
    if (!found) return end(described("destination", found.error()));
    if (found->kvs.empty() || found->kvs.front().mod_revision != revision) return end_job();
    conflict.value = std::move(found->kvs.front().value);
    const bool is_leased = found->kvs.front().lease != 0;
    if (is_leased && conflict.kind == Conflict::Kind::Written) conflict.kind = Conflict::Kind::Leased;
    compare_with_source(std::move(conflict), revision);
  };
  clusters_.destination.range(read, kRequestTimeout, guard_.wrap(std::move(take)));
}

void Audit::compare_with_source(Conflict conflict, client::Revision revision) {
  const client::RangeRequest read{.key = clusters_.prefixes.original_of(conflict.key)};
  auto compare = [this, conflict = std::move(conflict), revision](const Result<client::RangeResponse>& original) {
    if (!original) return end(described("source", original.error()));
    if (!original->kvs.empty() && original->kvs.front().value == conflict.value) return end_job();
    set_aside(conflict, revision);
  };
  clusters_.source.range(read, kRequestTimeout, guard_.wrap(std::move(compare)));
}

// The condition on the key keeps a late request from replacing the record of a newer value. A failed condition needs no
// error: the next audit finds a newer value, and a mirror that has lost its right to write fails at its next write.
void Audit::set_aside(const Conflict& conflict, client::Revision revision) {
  auto written = [this, key = conflict.key](const Result<client::TxnResponse>& response) {
    if (!response && exceeded_limit(response.error())) {
      return end(fail(Code::Invalid,
                      fmt::format("the destination: another client has written {}, and the value is too large to be "
                                  "set aside ({}); save and delete that key, or raise --max-request-bytes",
                                  quoted_key(key), response.error().message)));
    }
    if (!response) return end(described("destination", response.error()));
    if (response->succeeded) handlers_.on_conflict(key);
    end_job();
  };
  client::TxnRequest request{.compare = conditions_, .success = {{conflict.record(revision)}}};
  request.compare.push_back(client::Compare::mod_revision(conflict.key, client::CompareResult::Equal, revision));
  clusters_.destination.txn(request, kRequestTimeout, guard_.wrap(std::move(written)));
}

}  // namespace witan::mirror
