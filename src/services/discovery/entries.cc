#include "services/discovery/entries.h"

#include <algorithm>
#include <utility>

#include "foundation/base/json.h"
#include "foundation/base/planted.h"

namespace witan::discovery {
namespace {

void write_entry(Draft& draft, const Entry& entry, Content content, Attributes attributes) {
  attributes.flags = content.flags;
  if (entry.cell && entry.cell.value.view() == content.value && entry.attributes == attributes) return;
  draft.put(entry.key, content.value);
  if (attributes == entry.attributes) return;
  const std::string key = below(kAttributes, entry.key);
  attributes == Attributes() ? draft.erase(key) : draft.put(key, encode(attributes));
}

Attributes unlocked(const Attributes& attributes) { return {attributes.flags, attributes.lock_index}; }

bool grows_little(const Entry& entry, Content content) {
  return content.value.size() <= std::max(entry.cell.value.size(), kMaxGrowthAtQuota);
}

}  // namespace

Entry make_entry(std::string key, const Cell& cell, const Cell& attributes) {
  return {std::move(key), cell, belongs_to(attributes, cell) ? decode_attributes(attributes.value) : Attributes()};
}

Entry read_entry(Draft& draft, std::string key) {
  const Cell cell = draft.get(key);
  const Cell attributes = draft.get(below(kAttributes, key));
  return make_entry(std::move(key), cell, attributes);
}

void set_entry(Draft& draft, const Entry& entry, Content content) {
  write_entry(draft, entry, content, entry.attributes);
}

void delete_entry(Draft& draft, std::string_view key) {
  draft.erase(key);
  draft.erase(below(kAttributes, key));
}

void delete_tree(Draft& draft, std::string_view prefix) {
  draft.erase_prefix(prefix);
  draft.erase_prefix(below(kAttributes, prefix));
}

Result<Acquired> acquire(Draft& draft, const Entry& entry, std::string_view session, Content content) {
  if (draft.get(below(kLockDelays, entry.key)) && !planted(Bug::LockDelayIgnored)) return Acquired::InLockDelay;
  if (session.empty()) return fail(Code::Refused, "missing session");
  const SessionPtr holder = draft.view().session(session);
  if (!holder || !draft.get(holder->source.key)) return fail(Code::Refused, "invalid session " + json_string(session));
  const Attributes& before = entry.attributes;
  if (!before.session.empty() && before.session != holder->id) return Acquired::HeldByOther;
  // A repeated acquire writes nothing, so the store cannot refuse it. A restored holder may have a successor (core B6).
  if (!before.session.empty() && draft.view().membership().holds_writes) {
    return fail(Code::Refused, "invalid session " + json_string(session));
  }
  const uint64_t lock_index = before.lock_index + (before.session.empty() ? 1 : 0);
  const bool is_successor = before.lock_index > 0 && before.session.empty() && grows_little(entry, content);
  draft.write_as(is_successor ? Urgency::HandOver : Urgency::Ordinary, [&] {
    write_entry(draft, entry, content, {.lock_index = lock_index, .session = holder->id, .release = holder->release});
  });
  return Acquired::Yes;
}

Result<bool> release(Draft& draft, const Entry& entry, std::string_view session, Content content) {
  if (session.empty()) return fail(Code::Refused, "missing session");
  // The lock of an ended session stays visible until the Reaper breaks it.
  if (entry.attributes.session != session || !draft.get(session_key(session))) return false;
  const Urgency if_growing = grows_little(entry, content) ? Urgency::Health : Urgency::Ordinary;
  draft.write_as(content.value.size() <= entry.cell.value.size() ? Urgency::Release : if_growing,
                 [&] { write_entry(draft, entry, content, unlocked(entry.attributes)); });
  return true;
}

void break_lock(Draft& draft, const Entry& entry) {
  const Release& release = entry.attributes.release;
  draft.write_as(Urgency::Release, [&] {
    if (release.lock_delay > Duration::zero()) {
      draft.put(below(kLockDelays, entry.key), wire::duration_text(release.lock_delay));
    }
    if (release.deletes) return delete_entry(draft, entry.key);
    draft.update(entry.key, std::nullopt);
    draft.put(below(kAttributes, entry.key), encode(unlocked(entry.attributes)));
  });
}

void end_session(Draft& draft, std::string_view id) {
  constexpr size_t kMaxKeyBytes = 32 << 10;
  draft.erase_with_lease(session_key(id));
  size_t bytes = 0;
  for (const std::string& attributes : draft.view().dependents(session_key(id))) {
    bytes += attributes.size();
    if (bytes > kMaxKeyBytes) break;
    const Entry entry = read_entry(draft, attributes.substr(kAttributes.size()));
    if (entry.attributes.session == id) break_lock(draft, entry);
  }
}

}  // namespace witan::discovery
