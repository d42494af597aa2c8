#include "services/undo/key_state.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>
#include "core/serving/member_keys.h"
#include "core/store/path.h"
#include "services/discovery/rows.h"

namespace witan::undo {

namespace {

// Consul's clients mark the entries of a semaphore with these flags. One of the entries lists the holders.
constexpr uint64_t kSemaphoreFlags = 0xe0f69a2baa414de0;

// Attributes that are older than their entry belong to an earlier entry.
discovery::Attributes attributes_at(const store::Past& past, std::string_view key, const store::Version& entry,
                                    Revision at) {
  const store::Version* const stored = past.version(attributes_key(key), at);
  if (stored == nullptr || stored->mod_revision < entry.create_revision) return {};
  return discovery::decode_attributes(stored->value);
}

// The access list of a znode is lost if the znode was deleted before the store recorded such lists.
bool has_known_acl(const store::Past& past, std::string_view key, const store::Version& version, Revision at) {
  if (at >= past.traits_since() || !store::is_znode(key)) return true;
  const store::Version* const later = past.version(key, past.traits_since());
  return later != nullptr && later->create_revision == version.create_revision;
}

}  // namespace

std::string attributes_key(std::string_view key) { return std::string(api::kAttributes).append(key); }

std::optional<KeyState> state_at(const store::Past& past, std::string_view key, Revision at) {
  const store::Version* const version = past.version(key, at);
  if (version == nullptr) return std::nullopt;
  store::ZnodeTraits traits = past.traits(key, at);
  const discovery::Attributes attributes = attributes_at(past, key, *version, at);
  KeyState state{.key = std::string(key),
                 .value = version->value,
                 .acl = std::move(traits.acl),
                 .kind = traits.kind,
                 .ttl_ms = traits.ttl_ms,
                 .flags = attributes.flags,
                 .is_locked = !attributes.session.empty(),
                 .lock_index = attributes.lock_index};
  if (version->lease != store::LeaseId(0) || (state.is_locked && attributes.release.deletes)) {
    state.obstacle = Effect::Leased;
  } else if (attributes.flags == kSemaphoreFlags) {
    state.obstacle = Effect::Lock;
  } else if (!has_known_acl(past, key, *version, at)) {
    state.obstacle = Effect::UnknownAcl;
  }
  return state;
}

std::optional<std::string> implied_acl_at(const store::Past& past, std::string_view path, Revision at) {
  if (past.version(path, at) != nullptr) return std::nullopt;
  std::string acl = past.traits(path, at).acl;
  if (acl.empty() && !past.was_parent(path, at)) return std::nullopt;
  return acl;
}

bool have_same_content(const std::optional<KeyState>& a, const std::optional<KeyState>& b) {
  if (!a || !b) return !a && !b;
  return a->value.is_null() == b->value.is_null() && a->value.view() == b->value.view() && a->acl == b->acl &&
         a->kind == b->kind && a->ttl_ms == b->ttl_ms && a->flags == b->flags;
}

void CounterReader::complete(KeyState& state, Revision at) {
  const std::string_view key = state.key;
  for (const store::KeyLife& life : past_.lives(attributes_key(key), past_.revision())) {
    state.lock_index = std::max(state.lock_index, discovery::decode_attributes(life.last->value).lock_index);
  }
  const std::vector<Parent> given = std::exchange(state.parents, {});
  if (!store::is_znode(key)) return;
  state.sequence = std::max(state.sequence, past_.highest_sequence(key));
  for (size_t length = key.find('/', 1); length != std::string_view::npos; length = key.find('/', length + 1)) {
    const std::string_view path = key.substr(0, length);
    const auto known = std::ranges::find(given, length, &Parent::length);
    Parent parent = known != given.end() ? *known : Parent{.length = static_cast<uint32_t>(length), .acl = {}};
    if (parent.acl.empty()) parent.acl = past_.traits(path, at).acl;
    const store::Version* const version = past_.version(path, at);
    if (version != nullptr && version->value.size() > 0) parent.has_data = true;
    parent.sequence = std::max(parent.sequence, highest_sequence_of_parent(path));
    state.parents.push_back(std::move(parent));
  }
}

int64_t CounterReader::highest_sequence_of_parent(std::string_view path) {
  const auto known = sequences_.find(path);
  if (known != sequences_.end()) return known->second;
  return sequences_.emplace(path, past_.highest_sequence(path)).first->second;
}

}  // namespace witan::undo
