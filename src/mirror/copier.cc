#include "mirror/copier.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/json.h"

namespace witan::mirror {
namespace {

constexpr size_t kMaxWaitingBytes = size_t{16} << 20;  // then the watch pauses
constexpr Duration kProbeInterval = milliseconds(250);
// The checkpoint of a quiet prefix follows the source at this interval, so that a compaction needs no comparison.
constexpr Duration kQuietInterval = seconds(5);
constexpr Duration kReportInterval = seconds(5);

Error lost_source() {
  return {Code::Invalid,
          "its keys are newer than the source, which was restored, has lost its data or is another "
          "cluster; save what you need from the copy, and then use --overwrite once"};
}

}  // namespace

Copier::Copier(const Parts& parts, client::Compare leadership, bool& overwrite, Handlers handlers)
    : parts_(parts), leadership_(std::move(leadership)), overwrite_(overwrite), handlers_(std::move(handlers)),
      checkpoint_key_(checkpoint_key(parts.prefixes.destination)), timer_(parts.source.loop()) {
  read_source([this](const client::ResponseHeader& source) { read_checkpoint(source); });
}

Error described(std::string_view cluster, const Error& error) {
  const auto has = [&](std::string_view word) { return error.message.contains(word); };
  const bool is_denial = has("permission denied") || has("authentication failed") || has("user name is empty");
  return {is_denial ? Code::Invalid : error.code, fmt::format("the {}: {}", cluster, error.message)};
}

void Copier::fail_with(std::string_view cluster, const Error& error) {
  std::exchange(handlers_.on_error, nullptr)(described(cluster, error));
}

// A linearizable read of one key gives the revision, and needs only the right on the prefix.
void Copier::read_source(Function<void(const client::ResponseHeader&)> done) {
  const client::RangeRequest request{.key = range_of(parts_.prefixes.source).key, .count_only = true};
  parts_.source.range(request, kRequestTimeout,
                      guard_.wrap([this, done = std::move(done)](const auto& response) mutable {
                        if (!response) return fail_with("source", response.error());
                        parts_.progress.source_revision = response->header.revision;
                        done(response->header);
                      }));
}

// ---- The start

void Copier::read_checkpoint(const client::ResponseHeader& source) {
  restores_ = parts_.source.restores();
  client::RangeRequest present = range_of(parts_.prefixes.destination);
  present.keys_only = true;
  present.limit = 1;
  // The keys below /witan/ are not copied, so the first key after them is read, too.
  client::RangeRequest later = present;
  later.key = std::max<std::string>(present.key, "/witan0");
  const bool has_later =
      parts_.prefixes.destination.size() < later.key.size() && later.key.starts_with(parts_.prefixes.destination);
  const client::TxnRequest request{
      .success = {{client::RangeRequest{.key = checkpoint_key_}}, {present}, {has_later ? later : present}}};
  parts_.destination.txn(request, kRequestTimeout, guard_.wrap([this, source](const auto& response) {
    const Result<> taken = response ? take_checkpoint(*response, source) : response.error();
    taken ? check_overlap() : fail_with("destination", taken.error());
  }));
}

Result<> Copier::take_checkpoint(const client::TxnResponse& response, const client::ResponseHeader& source) {
  const Prefixes& prefixes = parts_.prefixes;
  if (response.range(0) == nullptr || response.range(1) == nullptr || response.range(2) == nullptr) {
    return fail(Code::Unavailable, "the answer is incomplete");
  }
  const std::vector<client::KeyValue>& stored = response.range(0)->kvs;
  stored_at_ = stored.empty() ? 0 : stored.front().mod_revision;
  checkpoint_ = {source.cluster_id, prefixes.source};
  comparison_reason_ = overwrite_ ? "--overwrite" : "there is no checkpoint";
  if (overwrite_) return {};
  if (stored.empty()) {
    for (const size_t index : {1, 2}) {
      const std::vector<client::KeyValue>& keys = response.range(index)->kvs;
      if (keys.empty() || keys.front().key.starts_with("/witan/")) continue;
      return fail(Code::Invalid, fmt::format("it has keys such as {}, which no mirror has written; use --overwrite to "
                                             "replace them, or another --to-prefix",
                                             json_string(keys.front().key.substr(0, 200))));
    }
    return {};
  }
  const Checkpoint found = TRY(decode_checkpoint(stored.front().value));
  if (found.cluster == kLostSource) return lost_source();
  if (found.cluster != source.cluster_id || found.prefix != prefixes.source) {
    return fail(Code::Invalid,
                fmt::format("its keys are a copy of {} in the cluster {:x}, and not of {} in the cluster "
                            "{:x}; correct the command, or use --overwrite to replace them",
                            json_string(found.prefix), found.cluster, json_string(prefixes.source), source.cluster_id));
  }
  source_is_lost_ = found.revision > source.revision;
  comparison_reason_ = found.revision == 0 ? "the last one is unfinished" : "";
  if (comparison_reason_.empty()) parts_.progress.revision = received_ = checkpoint_.revision = found.revision;
  return {};
}

// Two clusters may have the same id, so the key of the leadership shows whether both are one cluster.
void Copier::check_overlap() {
  const auto start = [this] {
    if (comparison_reason_.empty() && !source_is_lost_)
      parts_.log.info("continuing after revision {} of the source", received_);
    busy_ = false;
    proceed();
    probe();
  };
  if (!parts_.prefixes.overlap()) return start();
  parts_.source.txn({.compare = {leadership_}, .success = {{client::RangeRequest{.key = leadership_.key}}}},
                    kRequestTimeout, guard_.wrap([this, start](const auto& response) {
                      if (!response && response.error().code != Code::Refused)
                        return fail_with("source", response.error());
                      if (!response || !response->succeeded) return start();
                      fail_with("destination",
                                {Code::Invalid, "it is the source, and the prefixes overlap; check --to"});
                    }));
}

// ---- Copying

void Copier::begin_comparison(std::string_view reason) {
  if (comparison_reason_.empty()) comparison_reason_ = reason;
  watch_.reset();
  proceed();
}

void Copier::watch() {
  const client::RangeRequest range = range_of(parts_.prefixes.source);
  auto on_end = [this](const client::WatchEnd& end) {
    end.error.code == Code::OutOfRange ? begin_comparison("the source has compacted its history")
                                       : fail_with("source", end.error);
  };
  auto on_progress = [this](client::Revision revision) { note_quiet(revision); };
  watch_ = std::make_unique<client::Watch>(
      parts_.source,
      client::WatchOptions{.key = range.key, .range_end = range.range_end, .start = received_ + 1, .own_stream = true},
      client::Watch::Handlers{[this](client::WatchBatch batch) { on_batch(std::move(batch)); }, on_end, nullptr,
                              on_progress});
}

void Copier::on_batch(client::WatchBatch batch) {
  for (client::Event& event : batch.events) {
    std::optional<std::string> key = parts_.prefixes.copy_of(event.kv.key);
    const bool is_put = event.type == client::EventType::Put;
    if (key)
      changes_.add(
          {std::move(*key), is_put ? std::optional(std::move(event.kv.value)) : std::nullopt, event.kv.mod_revision});
  }
  received_ = std::max(received_, batch.revision);
  if (!changes_.empty()) quiet_ = {};
  if (changes_.bytes() > kMaxWaitingBytes) watch_.reset();
  proceed();
}

// Starts the next piece of work. The changes that have arrived come before a comparison, so that the order holds.
void Copier::proceed() {
  if (source_is_lost_) return give_up_source();
  if (!watch_ && !comparison_ && comparison_reason_.empty() && changes_.bytes() < kMaxWaitingBytes / 2) watch();
  if (busy_) return;
  const Instant now = parts_.source.loop().now();
  if (!changes_.empty()) {
    std::vector<client::RequestOp> operations = changes_.take();
    return commit(std::move(operations), comparison_        ? 0
                                         : changes_.empty() ? received_
                                                            : changes_.first_revision() - 1);
  }
  if (!comparison_reason_.empty()) return start_comparison();
  if (comparison_) return continue_comparison();
  note_progress(received_);
  const bool has_stood = quiet_.revision > checkpoint_.revision && now - quiet_.sent >= kQuietInterval;
  if (has_stood) commit({}, received_ = std::max(received_, std::exchange(quiet_, {}).revision));
}

// The mark in the checkpoint also stops a later mirror, for which the revision of the source may be high enough again.
void Copier::give_up_source() {
  if (busy_) return;
  if (std::exchange(checkpoint_.cluster, kLostSource) == kLostSource) return fail_with("destination", lost_source());
  commit({}, 0);
}

void Copier::start_comparison() {
  parts_.log.info("comparing all keys ({})", comparison_reason_);
  ++parts_.progress.comparisons;
  busy_ = true;
  read_source([this](const client::ResponseHeader& source) {
    if (source.cluster_id != checkpoint_.cluster)
      return fail_with("source", {Code::Unavailable, "it is another cluster now"});
    restores_ = parts_.source.restores();
    comparison_.emplace(parts_.source, parts_.destination, parts_.prefixes, source.revision);
    comparison_reason_.clear();
    reported_at_ = parts_.source.loop().now();
    quiet_ = {};
    probe_.reset();
    commit({}, parts_.progress.revision = 0);
  });
}

void Copier::continue_comparison() {
  if (comparison_->finished()) {
    parts_.log.info("compared {} keys; following the source after revision {}", comparison_->keys(),
                    comparison_->revision());
    received_ = comparison_->revision();
    comparison_.reset();
    return commit({}, received_);
  }
  if (const Instant now = parts_.source.loop().now(); now - reported_at_ >= kReportInterval) {
    reported_at_ = now;
    parts_.log.info("compared {} keys so far", comparison_->keys());
  }
  busy_ = true;
  comparison_->step(changes_, [this](const Result<>& compared) {
    if (!compared) return fail_with("comparison", compared.error());
    busy_ = false;
    proceed();
  });
}

void Copier::commit(std::vector<client::RequestOp> operations, client::Revision revision) {
  busy_ = true;
  checkpoint_.revision = revision;
  const size_t count = operations.size();
  operations.push_back({client::PutRequest{.key = checkpoint_key_, .value = encode(checkpoint_)}});
  const client::TxnRequest request{
      .compare = {leadership_,
                  client::Compare::mod_revision(checkpoint_key_, client::CompareResult::Equal, stored_at_)},
      .success = std::move(operations)};
  parts_.destination.txn(request, kRequestTimeout, guard_.wrap([this, count](const auto& response) {
    if (!response) return fail_with("destination", response.error());
    if (!response->succeeded)
      return fail_with("destination", {Code::Refused, "the leadership or the checkpoint has changed"});
    stored_at_ = response->header.revision;
    overwrite_ = false;
    busy_ = false;
    parts_.progress.changes += count;
    if (!comparison_ && !source_is_lost_) note_progress(checkpoint_.revision);
    proceed();
  }));
}

// ---- The lag

void Copier::probe() {
  const Instant sent = parts_.source.loop().now();
  read_source([this, sent, known = parts_.progress.revision](const client::ResponseHeader& source) {
    if (!probe_) probe_ = {sent, source.revision};
    timer_.start(kProbeInterval, [this] { probe(); });
    if (std::exchange(restores_, parts_.source.restores()) != parts_.source.restores() || source.revision < known) {
      source_is_lost_ = true;
      watch_.reset();
    }
    if (watch_ && probe_->revision > received_) watch_->request_progress();
    proceed();
  });
}

// An old etcd may report progress before the last events, so only a report that has stood for a while is stored.
void Copier::note_quiet(client::Revision revision) {
  if (!changes_.empty()) return;
  if (quiet_.revision <= checkpoint_.revision) quiet_ = {parts_.source.loop().now(), revision};
  if (!busy_) note_progress(revision);
}

void Copier::note_progress(client::Revision revision) {
  Progress& progress = parts_.progress;
  progress.revision = std::max(progress.revision, revision);
  if (!probe_ || progress.revision < probe_->revision) return;
  progress.current_at = std::exchange(probe_, std::nullopt)->sent;
  handlers_.on_current();
}

}  // namespace witan::mirror
