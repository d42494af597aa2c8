#include "core/node/founding/start_check.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/node/membership.h"
#include "core/node/standing.h"
#include "core/store/feature_level.h"
#include "foundation/base/check.h"
#include "foundation/base/printable.h"

namespace witan::node::founding {
namespace {

std::set<std::string> recorded_addresses(const raft::Member& member) {
  const MemberRecord record = record_of(member);
  std::set<std::string> addresses;
  for (const std::string& url : record.moved_to.empty() ? record.peer_urls : std::vector{record.moved_to}) {
    if (const Result<env::Address> address = env::parse_address(url)) addresses.insert(address->text());
  }
  return addresses;
}

std::string advice_for_copy(const Options& options, const Identity& identity) {
  return fmt::format(
      "{0}, so this server neither votes nor serves. For a separate cluster, save its data with `witan backup FILE "
      "--data-dir {1}`, run `witan init` with other seeds, and start with an empty directory and --restore-from FILE. "
      "If the other process was the copy, stop it, and restart this server with --clear-copy-mark {2:x}",
      describe(Standing::Copy, identity, options.data_dir), options.data_dir, identity.copy_mark);
}

// `identity` lacks the successor if the write of the mark has failed.
std::string advice_for_predecessor(const Options& options, Identity identity, const ServerReport& successor) {
  identity.successor = successor;
  return fmt::format(
      "{0}, so this server neither votes nor serves. To join the new cluster, stop this server, move {1} away, and "
      "start it again. If the new cluster is the mistake, stop its servers (one is at {2}), move their data "
      "directories away, and restart this server with --ignore-successor {3:x}",
      describe(Standing::Replaced, identity, options.data_dir), options.data_dir, successor.self.address,
      successor.cluster_id);
}

Error rejected_upgrade(const Options& options, const std::string& earlier_member) {
  return {Code::Refused,
          fmt::format("the data in {0} is below feature level {1}, and the member at {2} runs an earlier release, so a "
                      "rolling upgrade is not possible; nothing was changed. Either start the previous program again, "
                      "and bring all members to level {1} with 0.6.0 and without --max-feature-level, or stop all "
                      "members before you start this program",
                      options.data_dir, store::kMinFeatureLevel, earlier_member)};
}

}  // namespace

StartCheck::StartCheck(Parts parts, Function<void(const std::string&)> on_wait, Function<void(Result<>)> done)
    : parts_(std::move(parts)), on_wait_(std::move(on_wait)), done_(std::move(done)) {
  for (const raft::Member& member : parts_.members.members) {
    if (member.id == parts_.identity.member) recorded_ = recorded_addresses(member);
    all_recorded_.merge(recorded_addresses(member));
  }
  parts_.peers.on_callee(std::bind_front(&StartCheck::on_callee, this));
  if (parts_.finder.yields && parts_.identity.successor) succession_.recall(*parts_.identity.successor);
  timer_.start(Duration::zero(), [this] {
    const uint64_t cleared = parts_.options.cleared_copy_mark;
    if (cleared != 0 && cleared == parts_.identity.copy_mark) {
      if (Result<> stored = store_mark(0); !stored) return done_(std::move(stored));
    } else if (cleared != 0) {
      log_.warn("--clear-copy-mark has no effect, because {} does not have that mark", parts_.options.data_dir);
    }
    begin();
  });
}

void StartCheck::begin() {
  const Standing standing = standing_of(parts_.identity);
  CHECK(standing >= Standing::Copy, "check_owner() has refused the graver marks");
  if (standing == Standing::Copy) return wait(advice_for_copy(parts_.options, parts_.identity));
  const bool has_rivals = parts_.members.members.size() > 1 || parts_.finder.yields;
  const bool is_first_start = !parts_.has_run && standing == Standing::Usable;
  if (is_first_start || !has_rivals) return done_({});
  ask();
}

void StartCheck::ask() {
  Inquiry::Question question{.addresses = all_recorded_,
                             .inquirer = {.starting_cluster = parts_.identity.cluster_id,
                                          .starting_member = parts_.identity.member,
                                          .incarnation = parts_.incarnation}};
  inquiry_.emplace(parts_.finder, parts_.environment.loop, parts_.peers, std::move(question), [this] {
    if (knows_enough()) timer_.start(Duration::zero(), [this] { end_round(); });
  });
}

// The previous release counts too, because it does not raise the level while a member is absent or limits the level.
void StartCheck::on_callee(const env::Address& address, const peer::Hello& hello) {
  const bool is_fellow = hello.cluster_id == parts_.identity.cluster_id;
  if (is_fellow && hello.feature_level <= store::kMinFeatureLevel) earlier_member_ = address.text();
}

// An ordinary restart need not wait for dead machines or for DNS: a serving member has looked for an original, and
// outweighs any successor. A member at a new address awaits all peers, because only some may reach the original.
bool StartCheck::knows_enough() const {
  const bool own_cluster_serves = std::ranges::any_of(inquiry_->reports(), [this](const auto& answer) {
    return answer.second.cluster_id == parts_.identity.cluster_id && answer.second.serves();
  });
  return inquiry_->is_over() ||
         (own_cluster_serves && !inquiry_->awaits_any_of(has_moved() ? all_recorded_ : recorded_));
}

std::string StartCheck::find_original() const {
  const Identity& self = parts_.identity;
  // The copy of a lone member calls no other server, so it harms none. Operators start such copies to look at the data.
  if (parts_.members.members.size() == 1) return {};
  const auto is_self = [&self](const ReportedMember& member) {
    return member.id == self.member && member.server.directory_uuid == self.directory_uuid;
  };
  std::string original;
  for (const auto& [address, report] : inquiry_->reports()) {
    // Clusters with equal settings have equal ids, but other directories.
    if (report.cluster_id != self.cluster_id || std::ranges::none_of(report.members, is_self)) continue;
    const std::string& found = report.id == self.member ? address : report.original;
    // The original may have several addresses, and is_copy_of() knows only the recorded ones.
    if (original.empty() || recorded_.contains(found)) original = found;
  }
  return original;
}

// A copy with the settings of its original advertises the recorded address. But the original answers there.
bool StartCheck::is_copy_of(const std::string& original) const { return has_moved() || recorded_.contains(original); }

void StartCheck::end_round() {
  if (parts_.is_below_min_level && !earlier_member_.empty()) {
    inquiry_.reset();
    return done_(rejected_upgrade(parts_.options, earlier_member_));
  }
  const std::string original = find_original();
  succession_.consider(*inquiry_, parts_.members);
  inquiry_.reset();
  if (parts_.finder.yields) store_successor(succession_.successor());
  if (!original.empty() && is_copy_of(original)) {
    Result<> marked = mark_as_copy_of(original);
    return marked ? begin() : done_(std::move(marked));
  }
  if (!original.empty()) {
    return wait(
        fmt::format("another process runs as member {} at {}. If the member has moved there, stop this server and "
                    "delete {}, which is outdated. Otherwise stop the other process",
                    parts_.options.name, original, parts_.options.data_dir));
  }
  if (const std::optional<ServerReport>& successor = succession_.successor())
    return wait(advice_for_predecessor(parts_.options, parts_.identity, *successor));
  done_({});
}

// The mark is random, so that a setting that clears it does not also clear the marks of later copies.
Result<> StartCheck::mark_as_copy_of(const std::string& original) {
  CHECK(parts_.members.members.size() != 1, "the copy of a lone member may run");
  log_.warn("member {} already runs at {}", parts_.options.name, printable(original));
  return store_mark(parts_.incarnation);
}

void StartCheck::store_successor(const std::optional<ServerReport>& successor) {
  CHECK(!successor || !successor->is_before_lineages(), "a later start would refuse the identity");
  // Each round brings a newer report, which is not worth a write.
  const auto id_of = [](const std::optional<ServerReport>& report) { return report ? report->cluster_id : 0; };
  if (id_of(successor) == id_of(parts_.identity.successor)) return;
  Identity changed = parts_.identity;
  changed.successor = successor;
  const Result<> stored = write_identity(parts_.environment.disk, parts_.options.data_dir, changed);
  if (!stored) return log_.error("cannot store whether this cluster was replaced: {}", stored.error().message);
  parts_.identity.successor = successor;
}

Result<> StartCheck::store_mark(uint64_t mark) {
  parts_.identity.copy_mark = mark;
  return write_identity(parts_.environment.disk, parts_.options.data_dir, parts_.identity);
}

void StartCheck::wait(const std::string& reason) {
  constexpr Duration kPause = seconds(2);
  constexpr Duration kReminder = seconds(60);
  const Instant now = parts_.environment.loop.now();
  if (reason != reason_ || now - logged_ >= kReminder) {
    reason_ = reason;
    logged_ = now;
    log_.warn("waiting: {}", printable(reason));
    on_wait_(printable(reason));
  }
  timer_.start(kPause, [this] { begin(); });
}

}  // namespace witan::node::founding
