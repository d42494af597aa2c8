#include "recipes/messaging/directory.h"

#include <algorithm>
#include <utility>

#include "foundation/base/check.h"
#include "recipes/messaging/format.h"

namespace witan::messaging {
namespace {

bool was_tried(Directory::Tried tried, const Directory::Entry& entry) {
  return std::ranges::find(tried, entry.member.id) != tried.end();
}

}  // namespace

std::vector<uint64_t> Directory::apply(const Event& event) {
  std::vector<uint64_t> links;
  if (event.kind == Event::Kind::Left) {
    remove(event.members[0].id, links);
  } else if (event.kind == Event::Kind::Joined) {
    add(event.members[0]);
  } else if (event.kind != Event::Kind::Broadcast) {
    // The event has a whole view, sorted by id. Unchanged members keep their entries, and so their connections.
    for (const Member& known : members()) {
      const auto now = std::ranges::lower_bound(event.members, known.id, {}, &Member::id);
      if (now == event.members.end() || *now != known) remove(known.id, links);
    }
    for (const Member& member : event.members) {
      if (!entries_.contains(member.id)) add(member);
    }
  }
  return links;
}

void Directory::add(const Member& member) {
  const auto [entry, added] =
      entries_.emplace(member.id, Entry{.member = member, .hash = hash_of(member.id), .slot = slots_.size()});
  CHECK(added, "a member joins twice");
  slots_.push_back(&entry->second);
}

void Directory::remove(const std::string& id, std::vector<uint64_t>& links) {
  const auto found = entries_.find(id);
  CHECK(found != entries_.end(), "a member leaves twice");
  const Entry& entry = found->second;
  if (entry.link != 0) links.push_back(entry.link);
  slots_.back()->slot = entry.slot;
  slots_[entry.slot] = slots_.back();
  slots_.pop_back();
  entries_.erase(found);
}

std::vector<Member> Directory::members() const {
  std::vector<Member> all;
  all.reserve(entries_.size());
  for (const auto& [id, entry] : entries_) all.push_back(entry.member);
  return all;
}

Directory::Entry* Directory::find(const std::string& id) {
  const auto found = entries_.find(id);
  return found == entries_.end() ? nullptr : &found->second;
}

Directory::Entry* Directory::any(Instant now, Tried tried) {
  if (slots_.empty()) return nullptr;
  const auto cost = [&](const Entry* entry) { return std::pair(entry->busy_until > now, entry->calls); };
  Entry* best = nullptr;
  // Two random members are usually enough. Otherwise all members are compared, from a random one on.
  const size_t start = rng_.below(slots_.size());
  const auto consider = [&](size_t slot) {
    Entry* entry = slots_[slot % slots_.size()];
    if (!was_tried(tried, *entry) && (best == nullptr || cost(entry) < cost(best))) best = entry;
  };
  consider(start);
  if (slots_.size() > 1) consider(start + 1 + rng_.below(slots_.size() - 1));
  if (best != nullptr && best->busy_until <= now) return best;
  for (size_t i = 1; i < slots_.size(); ++i) consider(start + i);
  return best;
}

// Rendezvous hashing: a join or a leave moves only the keys of that member.
Directory::Entry* Directory::for_key(std::string_view key, Instant now, Tried tried) {
  const uint64_t key_hash = hash_of(key);
  Entry* best = nullptr;
  std::pair<bool, uint64_t> best_merit;
  for (Entry* entry : slots_) {
    const std::pair merit(entry->down_until <= now, rank(entry->hash, key_hash));
    if ((best != nullptr && merit <= best_merit) || was_tried(tried, *entry)) continue;
    best = entry;
    best_merit = merit;
  }
  return best;
}

}  // namespace witan::messaging
