#include "recipes/placement/version_answers.h"

#include <utility>

namespace witan::placement {
namespace {

constexpr size_t kVersionReadsAtOnce = 16;        // each has a thread, or even a process
constexpr size_t kMostOverdueVersionReads = 256;  // likewise
constexpr Duration kVersionPatience = seconds(5);
constexpr Duration kVersionReview = seconds(1);

}  // namespace

VersionAnswers::VersionAnswers(client::Api& api, const Keys& keys, Registration self, int64_t partitions,
                               VersionReader& reader)
    : api_(api), keys_(keys), self_(std::move(self.incarnation)), lease_(self.lease), partitions_(partitions),
      reader_(reader), is_active_(std::move(self.is_active)), batcher_(api), review_(api.loop()),
      inquiries_(api, keys.inquiries(self_), client::prefix_end(keys.inquiries(self_)),
                 [this](const client::CacheUpdate& update) {
                   for (const client::TableChange& change : update.changes) on_change(change);
                   start_reads();
                 }) {
  batcher_.use_reserve();  // a full quota must not prevent a failover
}

void VersionAnswers::on_change(const client::TableChange& change) {
  const ParsedKey key = keys_.parse(change.item.key());
  if (key.kind != ParsedKey::Kind::Inquiry || key.partition >= partitions_) return;
  const Result<Inquiry> inquiry = decode<Inquiry>(change.item.value());
  open_.erase(key.partition);
  due_.erase(key.partition);
  if (change.deleted || !inquiry || inquiry->version) return;
  open_[key.partition] = {*inquiry, change.item.mod_revision()};
  if (inquiry->error.empty()) due_.insert(key.partition);
}

void VersionAnswers::start_reads() {
  while (!due_.empty() && deadlines_.size() < kVersionReadsAtOnce) {
    const PartitionId partition = due_.extract(due_.begin()).value();
    if (deadlines_.contains(partition)) continue;
    if (overdue_.contains(partition) || overdue_.size() >= kMostOverdueVersionReads) {
      answer(partition, fail(Code::Timeout, "the program does not answer"));
      continue;
    }
    deadlines_.emplace(partition, api_.loop().now() + kVersionPatience);
    const Inquiry begun{.after = open_.at(partition).stored.after, .active = is_active_(partition)};
    reader_(partition, guard_.wrap([this, partition, begun](const Result<Version>& version) {
      on_read(partition, begun, version);
    }));
  }
  if (open_.empty() || is_review_due_) return;
  is_review_due_ = true;
  review_.start(kVersionReview, [this] { review(); });
}

void VersionAnswers::on_read(PartitionId partition, const Inquiry& begun, const Result<Version>& version) {
  deadlines_.erase(partition);
  overdue_.erase(partition);
  if (const auto found = open_.find(partition); found != open_.end()) {
    if (found->second.stored.after == begun.after) {
      answer(partition, version, begun.active);
    } else {
      due_.insert(partition);
    }
  }
  start_reads();
}

void VersionAnswers::answer(PartitionId partition, const Result<Version>& version, bool was_active) {
  const Open& open = open_.at(partition);
  Inquiry next{.after = open.stored.after};
  if (!version) {
    next.error = shortened(version.error().message.empty() ? "the program failed" : version.error().message);
  } else if (version->token < 0 || version->sequence < 0) {
    next.error = "the version " + version_text(*version) + " has a negative number";
  } else {
    next.version = *version;
    next.active = was_active;
  }
  if (next == open.stored) return;
  const std::string key = keys_.inquiry(self_, partition);
  client::Write write;
  write.require(key, client::Condition::Kind::ModifiedAt, open.modified).put(key, encode(next), lease_);
  // After a failure the inquiry stays open, so review() answers again.
  batcher_.add(std::move(write), api_.loop().now() + kVersionPatience, [](const Result<client::Written>&) {});
}

void VersionAnswers::review() {
  is_review_due_ = false;
  const Instant now = api_.loop().now();
  for (const auto& [partition, deadline] : deadlines_) {
    if (now >= deadline) overdue_.insert(partition);
  }
  std::erase_if(deadlines_, [this](const auto& each) { return overdue_.contains(each.first); });
  // The first attempts go before any repetition, so that failing partitions cannot hold up the others.
  const bool repeats = due_.empty();
  for (const auto& [partition, open] : open_) {
    if (repeats || overdue_.contains(partition)) due_.insert(partition);
  }
  start_reads();
}

}  // namespace witan::placement
