#include "simulation/verify/group.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::verify {
namespace {

std::vector<GroupMember> members_at(const Truth& truth, const std::string& prefix, int64_t revision) {
  std::vector<GroupMember> members;
  for (const KeyVersion& kv : truth.range(prefix, end_of_prefix(prefix), revision)) {
    members.push_back({.key = kv.key, .value = kv.version.value, .joined = kv.version.create_revision});
  }
  std::ranges::sort(members, {}, &GroupMember::joined);
  return members;
}

std::string text_of_members(const std::vector<GroupMember>& members) {
  std::string text;
  for (const GroupMember& member : members) {
    text += fmt::format(" {} = {} joined at {};", printable(member.key), printable(member.value), member.joined);
  }
  return text.empty() ? " none" : text;
}

}  // namespace

std::vector<Violation> check_group(const Truth& truth, const GroupHistory& group) {
  Findings findings;
  int64_t last = 0;
  for (const GroupView& view : group.views) {
    if (view.number <= last || !truth.has(view.number)) {
      findings.add("rising", fmt::format("{} saw view {} after view {}, the latest revision is {}", group.observer,
                                         view.number, last, truth.revision()));
    }
    last = view.number;
    if (!truth.has(view.number)) continue;
    const std::vector<GroupMember> expected = members_at(truth, group.prefix, view.number);
    if (view.members == expected) continue;
    findings.add("content", fmt::format("{} saw other members in view {} than the store had", group.observer, last),
                 {"expected" + text_of_members(expected), "seen" + text_of_members(view.members)});
  }
  return findings.take();
}

}  // namespace witan::verify
