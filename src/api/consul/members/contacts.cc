#include "api/consul/members/contacts.h"

#include <algorithm>
#include <utility>

namespace witan::api::consul {

void Contacts::update(Instant now, const node::View& view, std::vector<node::MemberInfo> members,
                      const node::ClockReport& clocks) {
  const std::vector<Contact> before = std::exchange(list_, {});
  std::map<MemberId, Instant> since = std::exchange(listening_since_, {});
  if (view.term != term_ || now - updated_ > kContactLimit) since.clear();
  term_ = view.term;
  updated_ = now;
  if (!view.is_leader) return;
  list_.reserve(members.size());
  for (node::MemberInfo& member : members) {
    const MemberId id = member.id;
    Contact contact{.member = std::move(member), .stable_since = clocks.clock};
    contact.is_stalled = std::ranges::count(clocks.stalled, id) > 0;
    const auto heard = std::ranges::find(clocks.members, id, &node::ClockReport::Member::id);
    if (heard != clocks.members.end()) contact.heard_ago = heard->heard_ago;
    if (id == self_) contact.heard_ago = Duration::zero();
    listening_since_[id] = since.try_emplace(id, now).first->second;
    contact.silence = std::min(now - listening_since_[id], contact.heard_ago.value_or(Duration::max()));
    const auto old = std::ranges::find(before, id, [](const Contact& one) { return one.member.id; });
    if (old != before.end() && old->healthy() == contact.healthy()) contact.stable_since = old->stable_since;
    list_.push_back(std::move(contact));
  }
}

}  // namespace witan::api::consul
