#include "recipes/messaging/member_table.h"

#include <algorithm>
#include <iterator>
#include <string_view>

#include "foundation/env/address.h"

namespace witan::messaging {
namespace {

void append_broadcasts(const client::KeyValue& kv, std::vector<Event>& events) {
  Broadcasts value;
  if (!decode(kv.value, value) || value.sender.size() > kMaxName) return;
  for (const Broadcasts::Message& message : value.messages) {
    if (!check_name("topic", message.topic)) continue;
    events.push_back({.kind = Event::Kind::Broadcast,
                      .revision = kv.mod_revision,
                      .sender = std::string(value.sender),
                      .topic = std::string(message.topic),
                      .body = std::string(message.body)});
  }
}

}  // namespace

std::vector<Member> MemberTable::reset(const std::vector<client::KeyValue>& listing) {
  id_keys_.clear();
  member_keys_.clear();
  id_leases_.clear();
  members_.clear();
  Ids ids;
  for (const client::KeyValue& kv : listing) store(kv, /*deleted=*/false, ids);
  std::vector<Member> all;
  for (const std::string& id : ids) {
    if (auto member = derive(id)) all.push_back(members_[id] = *std::move(member));
  }
  return all;
}

std::vector<Event> MemberTable::apply(std::span<const client::Event> changes) {
  std::vector<Event> events;
  while (!changes.empty()) {
    size_t count = 1;
    while (count < changes.size() && changes[count].kv.mod_revision == changes[0].kv.mod_revision) ++count;
    apply_revision(changes.first(count), events);
    changes = changes.subspan(count);
  }
  return events;
}

// Stores all changes before it derives the members, because one transaction writes both keys of a member.
void MemberTable::apply_revision(std::span<const client::Event> changes, std::vector<Event>& events) {
  const Revision revision = changes[0].kv.mod_revision;
  Ids touched;
  std::map<std::string_view, const client::KeyValue*> broadcasts;  // by key
  for (const client::Event& change : changes) {
    const bool deleted = change.type == client::EventType::Delete;
    store(change.kv, deleted, touched);
    if (!deleted && keys_.is_sender(change.kv.key)) broadcasts[change.kv.key] = &change.kv;
  }
  std::vector<Event> joins;
  for (const std::string& id : touched) {
    const std::optional<Member> now = derive(id);
    if (const auto before = members_.find(id); before != members_.end()) {
      if (before->second == now) continue;
      events.push_back({.kind = Event::Kind::Left, .revision = revision, .members = {before->second}});
      members_.erase(before);
    }
    if (now) joins.push_back({.kind = Event::Kind::Joined, .revision = revision, .members = {members_[id] = *now}});
  }
  std::ranges::move(joins, std::back_inserter(events));
  for (const auto& [key, kv] : broadcasts) append_broadcasts(*kv, events);
}

void MemberTable::store(const client::KeyValue& kv, bool deleted, Ids& touched) {
  if (const auto name = keys_.id_of(kv.key)) {
    const std::string& id = *touched.emplace(*name).first;
    if (const auto old = id_keys_.extract(id)) id_leases_.erase({old.mapped().lease, id});
    if (deleted) return;
    id_keys_.emplace(id, kv);
    id_leases_.emplace(kv.lease, id);
  } else if (const auto lease = keys_.lease_of_member(kv.key)) {
    member_keys_.erase(*lease);
    if (!deleted) member_keys_.emplace(*lease, kv);
    for (auto it = id_leases_.lower_bound({*lease, ""}); it != id_leases_.end() && it->first == *lease; ++it) {
      touched.insert(it->second);
    }
  }
}

// Joins the two keys of a member by their lease (docs/internals/formats/messages.md):
//
//   id key      NAME.~v1/id/ID  -> a random text, and optionally a line feed and the credentials
//   member key  NAME/LEASE      -> "host:port", a line feed, the member's data
std::optional<Member> MemberTable::derive(const std::string& id) const {
  const auto id_key = id_keys_.find(id);
  if (id_key == id_keys_.end()) return std::nullopt;
  const auto found = member_keys_.find(id_key->second.lease);
  if (found == member_keys_.end()) return std::nullopt;
  const auto& [lease, kv] = *found;
  const size_t line = kv.value.find('\n');
  if (kv.lease != lease || kv.create_revision != id_key->second.create_revision || line == std::string::npos) {
    return std::nullopt;
  }
  std::string address = kv.value.substr(0, line);
  if (!env::parse_address(address)) return std::nullopt;
  const std::string& id_value = id_key->second.value;
  const size_t end_of_text = id_value.find('\n');
  return Member{id, kv.create_revision, std::move(address), kv.value.substr(line + 1),
                end_of_text == std::string::npos ? "" : id_value.substr(end_of_text + 1)};
}

const Member* MemberTable::member(const std::string& id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? nullptr : &found->second;
}

const client::KeyValue* MemberTable::obstacle(const std::string& id, LeaseId lease) const {
  if (const auto found = id_keys_.find(id); found != id_keys_.end()) return &found->second;
  const auto found = member_keys_.find(lease);
  return found == member_keys_.end() ? nullptr : &found->second;
}

}  // namespace witan::messaging
