#include "recipes/mirror/verify/copies.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::verify {
namespace {

std::string checkpoint_line(int64_t written, const MirrorHistory::Checkpoint& checkpoint) {
  return fmt::format("revision {} writes the {}checkpoint {}", written, checkpoint.partial ? "partial " : "",
                     checkpoint.revision);
}

void check_copy_at(const Truth& truth, const MirrorHistory& history, int64_t written, Findings& findings) {
  const MirrorHistory::Checkpoint& checkpoint = history.checkpoints.at(written);
  const std::string line = checkpoint_line(written, checkpoint);
  if (checkpoint.revision >= written) return findings.add("equal", "the checkpoint names a future revision", {line});
  std::set<std::string> wrong = history.differences(truth, {.source = checkpoint.revision, .copy = written});
  if (checkpoint.partial) {
    const std::set<std::string> next = history.differences(truth, {.source = checkpoint.revision + 1, .copy = written});
    std::erase_if(wrong, [&](const std::string& key) { return !next.contains(key); });
  }
  if (wrong.empty()) return;
  findings.add("equal", fmt::format("{} keys of the copy differ, such as {}", wrong.size(), printable(*wrong.begin())),
               {line});
}

void check_checkpoints(const Truth& truth, const MirrorHistory& history, Findings& findings) {
  int64_t highest = 0;
  for (const auto& [written, checkpoint] : history.checkpoints) {
    if (checkpoint.revision == 0) continue;
    check_copy_at(truth, history, written, findings);
    if (checkpoint.revision < highest) {
      findings.add("backwards", fmt::format("an earlier checkpoint has named revision {}", highest),
                   {checkpoint_line(written, checkpoint)});
    }
    highest = std::max(highest, checkpoint.revision);
  }
}

void check_writes_of_copy(const Truth& truth, const MirrorHistory& history, Findings& findings) {
  for (int64_t revision = 2; revision <= truth.revision(); ++revision) {
    if (history.checkpoints.contains(revision)) continue;
    for (const Change& change : truth.changes(revision)) {
      if (!change.key.starts_with(history.copy)) continue;
      findings.add("checkpoint", "the copy changes without its checkpoint",
                   {fmt::format("revision {} changes {}", revision, printable(change.key))});
    }
  }
}

void check_successes(const Truth& truth, const MirrorHistory& history, Findings& findings) {
  for (const MirrorHistory::Success& success : history.successes) {
    const int64_t last = truth.revision_by(success.ended);
    int64_t reached = 0;
    for (const auto& [written, checkpoint] : history.checkpoints) {
      if (written <= last) reached = std::max(reached, checkpoint.revision);
    }
    if (reached >= success.acknowledged) continue;
    findings.add("once", fmt::format("a mirror has ended without revision {}", success.acknowledged),
                 {fmt::format("at {}, the highest checkpoint is {}", verify::describe(success.ended), reached)});
  }
}

void check_verifications(const Truth& truth, const MirrorHistory& history, Findings& findings) {
  for (const MirrorHistory::Verification& verification : history.verifications) {
    const size_t real = history.differences(truth, verification.compared).size();
    if (verification.differences == real && verification.compared.source >= verification.acknowledged) continue;
    findings.add("verdict",
                 fmt::format("a verification that began after revision {} has counted {} differences",
                             verification.acknowledged, verification.differences),
                 {fmt::format("the source at {} and the copy at {} have {} differences", verification.compared.source,
                              verification.compared.copy, real)});
  }
}

}  // namespace

std::set<std::string> MirrorHistory::differences(const Truth& truth, Revisions revisions) const {
  std::map<std::string, std::string> unmatched;  // keys of the source
  for (const KeyVersion& kv : truth.range(source, end_of_prefix(source), revisions.source)) {
    unmatched[kv.key.substr(source.size())] = kv.version.value;
  }
  std::set<std::string> keys;
  for (const KeyVersion& kv : truth.range(copy, end_of_prefix(copy), revisions.copy)) {
    const std::string key = kv.key.substr(copy.size());
    const auto original = unmatched.extract(key);
    if (original.empty() || original.mapped() != kv.version.value) keys.insert(key);
  }
  for (const auto& [key, value] : unmatched) keys.insert(key);
  return keys;
}

std::vector<Violation> check_mirror(const Truth& truth, const MirrorHistory& history) {
  Findings findings;
  check_checkpoints(truth, history, findings);
  check_writes_of_copy(truth, history, findings);
  check_successes(truth, history, findings);
  check_verifications(truth, history, findings);
  for (const std::string& error : history.ends) findings.add("ended", "a lasting mirror has ended", {error});
  return findings.take();
}

}  // namespace witan::verify
