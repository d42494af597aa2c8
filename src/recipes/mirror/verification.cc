#include "recipes/mirror/verification.h"

#include <utility>

#include <fmt/format.h>

namespace witan::mirror {
namespace {

// Three times the interval at which a working mirror writes its checkpoint while the source's revision rises.
constexpr Duration kMirrorPatience = seconds(15);
constexpr Duration kFirstReport = seconds(1);  // quick work needs no lines
constexpr int kMostVerifications = 3;          // a compaction of either cluster restarts the verification

void count_difference(const Difference& difference, size_t most_examples, Findings& findings) {
  switch (difference.kind) {
    case Difference::Kind::Missing: ++findings.missing; break;
    case Difference::Kind::Different: ++findings.different; break;
    case Difference::Kind::Extra: ++findings.extra; break;
  }
  const auto bytes = [](const Change& write) { return write.key.size() + write.value->size(); };
  if (difference.repair.value &&
      (!findings.largest_write || bytes(difference.repair) > bytes(*findings.largest_write))) {
    findings.largest_write = difference.repair;
  }
  if (findings.examples.size() == most_examples) return;
  findings.examples.push_back({difference.kind, difference.repair.key});
}

}  // namespace

Verification::Verification(Clusters clusters, Function<void(Result<Findings>)> done, Logger log,
                           std::optional<Comparison::Revisions> revisions, size_t most_examples)
    : clusters_(std::move(clusters)), done_(std::move(done)), log_(std::move(log)), most_examples_(most_examples),
      next_report_(clusters_.loop().now() + kFirstReport), timer_(clusters_.loop()) {
  if (!revisions) {
    read_state();
    return;
  }
  attempt_ = kMostVerifications;
  findings_.revisions = *revisions;
  comparison_.emplace(clusters_, *revisions);
  compare();
}

void Verification::read_state() {
  inspect(clusters_, guard_.wrap([this](const Result<Inspection>& found) {
    if (!found) return on_error(found.error());
    on_state(*found);
  }));
}

void Verification::on_state(const Inspection& found) {
  const Instant now = clusters_.loop().now();
  if (target_ == 0 || found.copies.own.stored.mod_revision != stored_at_) stored_since_ = now;
  if (target_ == 0) target_ = found.source.revision;
  stored_at_ = found.copies.own.stored.mod_revision;

  const Result<Checkpoint> checkpoint = continuable_checkpoint(found, clusters_.prefixes);
  const bool has_arrived = checkpoint && checkpoint->has_reached(target_);
  const bool may_arrive = checkpoint && !found.copies.own.candidates.empty() && now - stored_since_ < kMirrorPatience;
  if (!has_arrived && may_arrive) {
    report(
        fmt::format("waiting for the mirror, whose checkpoint has revision {} of {}", checkpoint->revision, target_));
    return timer_.start(kCheckpointPoll, [this] { read_state(); });
  }
  findings_ = {.revisions = {.source = has_arrived ? checkpoint->revision : found.source.revision,
                             .destination = found.destination_revision},
               .at_checkpoint = has_arrived};
  if (!checkpoint) findings_.obstacle = checkpoint.error().message;
  comparison_.emplace(clusters_, findings_.revisions);
  compare();
}

void Verification::compare() {
  if (comparison_->finished()) return done_(findings_);
  comparison_->step([this](const Result<std::vector<Difference>>& differences) {
    if (!differences) return on_error(differences.error());
    for (const Difference& difference : *differences) {
      count_difference(difference, most_examples_, findings_);
      if (observer_) observer_(difference);
    }
    findings_.keys = *comparison_->source().keys;
    report(fmt::format("compared {} keys so far", findings_.keys));
    compare();
  });
}

void Verification::on_error(const Error& error) {
  if (error.code != Code::OutOfRange) return done_(error);
  if (attempt_ == kMostVerifications) {
    return done_(fail(error.code, error.message + "; let the cluster keep its history for the time of a comparison"));
  }
  log_.info("{}; beginning again", error.message);
  ++attempt_;
  target_ = 0;
  read_state();
}

void Verification::report(const std::string& line) {
  const Instant now = clusters_.loop().now();
  if (now < next_report_) return;
  next_report_ = now + kReportInterval;
  log_.info("{}", line);
}

}  // namespace witan::mirror
