#include "recipes/placement/holders.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "foundation/base/check.h"

namespace witan::placement {
namespace {

// Consumes a number and the '/' after the number. Returns 0 if the text does not begin like that.
Revision take_revision(std::string_view& text) {
  Revision revision = 0;
  const char* end = std::from_chars(text.data(), text.data() + text.size(), revision).ptr;
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  if (!text.starts_with('/')) return 0;
  text.remove_prefix(1);
  return revision;
}

}  // namespace

bool matches(const Holder& entry, const Holder& running) {
  if (entry.id != running.id) return false;
  return entry.storage == running.storage || entry.storage.empty();
}

std::string version_text(const Version& version) { return fmt::format("{}:{}", version.token, version.sequence); }

bool has_same_storage(const Holder& a, const Holder& b) {
  return a.storage == b.storage && (!a.storage.empty() || a.id == b.id);
}

bool VersionRecord::is_confirmed(const Incarnation& replica) const {
  const auto found = confirmed.find(replica.id);
  return found != confirmed.end() && found->second == replica.number;
}

bool VersionRecord::is_eligible(const Incarnation& replica) const {
  return is_confirmed(replica) && std::ranges::count(eligible, replica.id) > 0;
}

bool VersionRecord::is_skipped(const Holder& running) const {
  return std::ranges::any_of(skipped,
                             [&](const SkippedHolder& each) { return has_same_storage(each.holder, running); });
}

void VersionRecord::unconfirm(const std::string& id) {
  confirmed.erase(id);
  std::erase(eligible, id);
}

std::optional<size_t> Holders::find(const Holder& running) const {
  for (size_t i = 0; i < current.size(); ++i) {
    if (matches(current[i], running)) return i;
  }
  return {};
}

std::optional<size_t> Holders::find_former(const Holder& running) const {
  for (size_t i = 0; i < former.size(); ++i) {
    if (matches(former[i].holder, running)) return i;
  }
  return {};
}

bool Holders::has_id(std::string_view id) const { return std::ranges::count(current, id, &Holder::id) > 0; }

bool Holders::has_declared_data() const {
  return std::ranges::any_of(current, [](const Holder& each) { return !each.storage.empty(); });
}

void Holders::admit(const Holder& holder) {
  CHECK(has_room_for(holder.id), "a partition has too many holders");
  if (std::ranges::count(current, holder) > 0) return;
  remove(holder.id);
  std::erase_if(former, [&](const FormerHolder& each) { return matches(each.holder, holder); });
  current.push_back(holder);
}

void Holders::remove(const std::string& id) {
  const auto found = std::ranges::find(current, id, &Holder::id);
  if (found == current.end()) return;
  if (versions) versions->unconfirm(id);
  former.insert(former.begin(), {*found, epoch});
  current.erase(found);
  if (former.size() > kMaxHolders) former.pop_back();
}

// The last holder goes first, so that the former holders have the order of the holders.
void Holders::remove_all() {
  while (!current.empty()) remove(current.back().id);
}

void Holders::retire(const std::string& id) {
  if (versions) versions->unconfirm(id);
  std::erase_if(current, [&](const Holder& each) { return each.id == id; });
}

void Holders::begin_epoch(const Holder& founder) {
  remove_all();
  epoch = next_epoch();
  admit(founder);
}

std::string ticket_text(const Ticket& ticket) {
  return fmt::format("{}/{}/{}", ticket.replica.number, ticket.order, ticket.replica.id);
}

Result<Ticket> parse_ticket(std::string_view text) {
  const Revision incarnation = take_revision(text);
  const Revision order = take_revision(text);
  if (incarnation <= 0 || order <= 0 || !is_id(text)) {
    return fail(Code::Invalid, "the text is no ticket: pass on the ticket of the replica's transition unchanged");
  }
  return Ticket{{std::string(text), incarnation}, order};
}

}  // namespace witan::placement
