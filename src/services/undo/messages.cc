#include "services/undo/messages.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <initializer_list>
#include "core/store/command.h"
#include "foundation/base/message_codec.h"

namespace witan::undo {

namespace {

struct HistoryFormat : MessageFormat {
  static constexpr size_t kMaxElements = 16'384;  // twice the keys and parents of a full page

  static void fields(auto& v, Is<Moment> auto& m) {
    v.field(1, m.revision);
    v.field(2, m.time_ms);
    v.field(3, m.ago_ms);
  }
  static void fields(auto& v, Is<Creation> auto& m) {
    v.field(1, m.key);
    v.field(2, m.revision);
    v.field(3, m.time_ms);
  }
  static void fields(auto& v, Is<store::SkippedRevisions::Span> auto& m) {
    v.field(1, m.after);
    v.field(2, m.before);
  }
  static void fields(auto& v, Is<Ancestry> auto& m) {
    v.field(1, m.secret_digest);
    v.field(2, m.restores);
    v.field(3, m.old_keys);
  }
  static void fields(auto& v, Is<Location> auto& m) {
    v.field(1, m.revision);
    v.field(2, m.time_ms);
    v.field(3, m.current);
    v.field(4, m.history);
    v.field(5, m.memory);
    v.field(6, m.stamp_lead_ms);
    v.field(7, m.ancestry);
  }
  static void fields(auto& v, Is<ChangesRequest> auto& m) {
    v.field(1, m.prefix);
    v.field(2, m.after);
    v.field(3, m.skip);
    v.field(4, m.last);
  }
  static void fields(auto& v, Is<Change> auto& m) {
    v.field(1, m.key);
    v.field(2, m.revision);
    v.field(3, m.time_ms);
    v.field(4, m.deleted);
    v.field(5, m.only_acl);
    v.field(6, m.value);
    v.field(7, m.size);
    v.field(8, m.leased);
  }
  static void fields(auto& v, Is<ChangesPage> auto& m) {
    v.field(1, m.changes);
    v.field(2, m.next);
  }
  static void fields(auto& v, Is<Parent> auto& m) {
    v.field(1, m.length);
    v.field(2, m.acl);
    v.field(3, m.sequence, store::Revert::kMaxSequence);
    v.field(4, m.has_data);
  }
  static void fields(auto& v, Is<ParentNote> auto& m) {
    v.field(1, m.path);
    v.field(2, m.kind, ParentNote::Kind::DataMissing);
  }
  static void fields(auto& v, Is<KeyState> auto& m) {
    v.field(1, m.key);
    v.field(2, m.value);
    v.field(3, m.acl);
    v.field(4, m.kind, store::ZnodeKind::Ttl);
    v.field(5, m.ttl_ms);
    v.field(6, m.flags);
    v.field(7, m.is_locked);
    v.field(8, m.obstacle);
    v.field(9, m.lock_index);
    v.field(10, m.sequence, store::Revert::kMaxSequence);
    v.field(11, m.parents);
    v.field(12, m.is_counter);
  }
  static void fields(auto& v, Is<BackupPage> auto& m) {
    v.field(1, m.keys);
    v.field(2, m.end);
    v.field(3, m.implied);
  }
  static void fields(auto& v, Is<RecipeMemo> auto& m) {
    v.field(1, m.name);
    v.field(2, m.kind);
    v.field(3, m.deletions);
  }
  static void fields(auto& v, Is<Cursor> auto& m) {
    v.field(1, m.key);
    v.field(2, m.recipe);
  }
  static void fields(auto& v, Is<store::QuotaGrowth> auto& m) {
    v.field(1, m.bytes);
    v.field(2, m.keys);
    v.field(3, m.present);
    v.field(4, m.written);
  }
  static void fields(auto& v, Is<store::QuotaForecast> auto& m) {
    v.field(1, m.prefix);
    v.field(2, m.growth);
    v.field(3, m.refusal);
  }
  static void fields(auto& v, Is<store::RevertForecast> auto& m) {
    v.field(1, m.quotas);
    v.field(2, m.memory);
    v.field(3, m.history);
    v.field(4, m.has_growing_page);
    v.field(5, m.last_created);
  }
  static void fields(auto& v, Is<Forecast> auto& m) {
    v.field(1, m.sum);
    v.field(2, m.lacks_memory);
    v.field(3, m.drops_history);
    v.field(4, m.too_large);
    v.field(5, m.denied);
    v.field(6, m.deletes);
  }
  static void fields(auto& v, Is<UndoRequest> auto& m) {
    v.field(1, m.prefix);
    v.field(2, m.to);
    v.field(3, m.seen);
    v.field(4, m.applies);
    v.field(5, m.cursor);
    v.field(6, m.backup);
    v.field(7, m.keys);
    v.field(8, m.are_deferred);
    v.field(9, m.only_deleted);
    v.field(10, m.selection, Selection::Remaining);
    v.field(11, m.memory_before);
    v.field(12, m.forecast);
  }
  static void fields(auto& v, Is<Step> auto& m) {
    v.field(1, m.key);
    v.field(2, m.effect, Effect::Denied);
    v.field(3, m.turn);
    v.field(4, m.as_of);
  }
  static void fields(auto& v, Is<UndoPage> auto& m) {
    v.field(1, m.steps);
    v.field(2, m.next);
    v.field(3, m.parents);
    v.field(4, m.forecast);
  }

  // Members add to the sums of a forecast, which must not overflow.
  static bool are_moderate(std::initializer_list<int64_t> sums) {
    constexpr int64_t kMost = int64_t{1} << 56;
    return std::min(sums) > -kMost && std::max(sums) < kMost;
  }

  using MessageFormat::valid;
  static bool valid(const store::QuotaGrowth& m) { return are_moderate({m.bytes, m.keys, m.present, m.written}); }
  static bool valid(const store::RevertForecast& m) { return are_moderate({m.memory, m.history}); }
  static bool valid(const KeyState& m) {
    return !m.obstacle || (!writes(*m.obstacle) && *m.obstacle <= Effect::Denied);
  }
};

struct EffectText {
  std::string_view name;
  std::string_view reason{};
};
constexpr std::array<EffectText, kEffects> kEffectTexts = {{
    {"create"},
    {"change"},
    {"delete"},
    {"newer", "changed after the preview; another undo would overwrite that change"},
    {"leased", "owned by a lease or session, then or now"},
    {"lock", "the state of a lock or semaphore of Consul"},
    {"recipe",
     "a counter, or part of a queue, configuration or placement, which only `witan undo` of its whole deletion brings "
     "back"},
    {"members", "kept by the members; `consul snapshot restore` brings back the catalog"},
    {"unknown_acl",
     "deleted before the cluster recorded ACLs; name a backup with --from. The ACL of a parent without a key needs "
     "feature level 11"},
    {"denied", "the rights of the caller do not allow the write"},
}};
constexpr std::array<EffectText, 3> kParentTexts = {{
    {"acl", "this parent gets its earlier ACL"},
    {"denied", "the rights of the caller do not allow the earlier ACL of this parent, so the parent is open to all"},
    {"data",
     "this parent is not part of the undo, and lacks its earlier data; `witan undo --single` restores that key"},
}};

}  // namespace

std::string_view name_of(Effect effect) { return kEffectTexts.at(static_cast<size_t>(effect)).name; }
std::string_view reason_of(Effect effect) { return kEffectTexts.at(static_cast<size_t>(effect)).reason; }
std::string_view name_of(ParentNote::Kind kind) { return kParentTexts.at(static_cast<size_t>(kind)).name; }
std::string_view reason_of(ParentNote::Kind kind) { return kParentTexts.at(static_cast<size_t>(kind)).reason; }

// The key counts twice, because the key of its attributes contains the key.
size_t KeyState::bytes() const {
  constexpr size_t kFieldsOfKey = 128;
  constexpr size_t kFieldsOfParent = 32;
  size_t sum = kFieldsOfKey + 2 * key.size() + value.size() + acl.size();
  for (const Parent& parent : parents) sum += kFieldsOfParent + parent.acl.size();
  return sum;
}

template <class Message>
Blob encode(const Message& message) {
  return MessageCodec<HistoryFormat>::encode(message);
}

template <class Message>
Result<Message> decode(std::string_view bytes) {
  Message message;
  const bool is_valid = MessageCodec<HistoryFormat>::decode(bytes, message);
  if (!is_valid) return fail(Code::Invalid, "a message of witan.History is malformed");
  return message;
}

template Blob encode(const Moment&);
template Result<Moment> decode(std::string_view);
template Blob encode(const Location&);
template Result<Location> decode(std::string_view);
template Blob encode(const ChangesRequest&);
template Result<ChangesRequest> decode(std::string_view);
template Blob encode(const ChangesPage&);
template Result<ChangesPage> decode(std::string_view);
template Blob encode(const Forecast&);
template Result<Forecast> decode(std::string_view);
template Blob encode(const UndoRequest&);
template Result<UndoRequest> decode(std::string_view);
template Blob encode(const UndoPage&);
template Result<UndoPage> decode(std::string_view);

}  // namespace witan::undo
