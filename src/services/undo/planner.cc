#include "services/undo/planner.h"

#include <fmt/format.h>
#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include "core/auth/rights.h"
#include "core/serving/member_keys.h"
#include "core/store/feature_level.h"
#include "services/discovery/rows.h"
#include "services/undo/changes.h"
#include "services/undo/counters.h"
#include "services/undo/forecast.h"
#include "services/undo/key_state.h"
#include "services/undo/parents.h"
#include "services/undo/recipes.h"

namespace witan::undo {

store::RevertedKey item_of(const PlannedWrite& write) {
  const KeyState& state = write.state;
  store::RevertedKey item{.key = state.key,
                          .expected = write.expected,
                          .expected_acl = write.expected_acl,
                          .deletes = write.deletes,
                          .value = state.value.view(),
                          .null_value = state.value.is_null(),
                          .acl = state.acl,
                          .kind = state.kind,
                          .ttl_ms = state.ttl_ms,
                          .sequence = state.sequence,
                          .companion = write.companion,
                          .companion_value = write.companion_value,
                          .sets_acl = write.sets_acl};
  for (const Parent& parent : state.parents) item.parents.push_back({parent.length, parent.acl, parent.sequence});
  return item;
}

namespace {

// Returns the reason why an undo must leave the key unchanged (core U2), if there is one. A Consul entry that was ever
// locked is not deleted, because its lock index would start at 0 again.
std::optional<Effect> obstacle_between(const std::optional<KeyState>& wanted, const std::optional<KeyState>& shown) {
  if (wanted && wanted->obstacle) return wanted->obstacle;
  if (!shown) return std::nullopt;
  if (shown->obstacle) return shown->obstacle;
  if (shown->is_locked || (!wanted && shown->lock_index > 0)) return Effect::Lock;
  return std::nullopt;
}

Result<> check_request(const store::Past& past, const UndoRequest& request) {
  if (past.level() < store::kFeatureOfRecovery) {
    return fail(Code::Refused, fmt::format("an undo needs feature level {}, and the cluster has level {}: upgrade all "
                                           "members and start them without --max-feature-level",
                                           store::kFeatureOfRecovery, past.level()));
  }
  // An undo from a backup continues after a compaction of the preview's revision, because the backup has the values.
  // The only loss is that a deletion after the preview may go unnoticed.
  TRY(check_in_history(past, request.backup ? std::max(request.seen, past.oldest()) : request.seen));
  // Only root may undo from a backup, because the client supplies the page, which can set the ACL of any parent.
  if (request.backup) return past.may_do_everything() ? Result<>() : denied();
  TRY(check_in_history(past, request.to));
  if (request.to > request.seen) return fail(Code::Invalid, "the target is newer than the preview");
  return {};
}

// Returns store::Revert::memory_ceiling, or 0 if the memory quota alone applies. If the data exceeded the quota before
// the undo, later pages may use the memory again that earlier pages have freed.
//
// The client states the size before the undo, and only root is trusted. Other callers get at most a twentieth above the
// quota, which covers the writes that were in flight when NOSPACE was raised. INT64_MAX / 2 prevents an overflow.
int64_t memory_ceiling_of(const store::Past& past, const UndoRequest& request) {
  const int64_t quota = std::min(past.memory_quota(), INT64_MAX / 2);
  if (past.level() < store::kFeatureOfTenants || quota <= 0 || request.memory_before <= quota) return 0;
  const int64_t trusted = past.may_do_everything() ? INT64_MAX / 2 : quota + quota / 20;
  return std::min(request.memory_before, trusted) + quota / 1000;  // for the sessions that are opened meanwhile
}

// Returns the paths for one page at the start of `range`, and the first path of the next page, ascending. Parents are
// included, because an *implied* znode, which has children but no key (core T2), can have an access list to restore.
std::vector<std::string_view> keys_and_parents(const store::Past& past, const store::KeyRangeView& range) {
  std::vector<std::string_view> all;
  std::ranges::set_union(past.keys(range, kPageKeys + 1), past.parents(range, kPageKeys + 1), std::back_inserter(all));
  all.resize(std::min(all.size(), kPageKeys + 1));
  return all;
}

const KeyState* find_state(const std::vector<KeyState>& states, std::string_view key) {
  const auto found = std::ranges::lower_bound(states, key, {}, &KeyState::key);
  return found != states.end() && found->key == key ? &*found : nullptr;
}

class PagePlanner {
 public:
  PagePlanner(const store::Past& past, const UndoRequest& request)
      : past_(past), request_(request), begin_(std::max(request.prefix, request.cursor.key)),
        memo_(request.cursor.recipe) {}

  // The page ends after kPageKeys keys or before it exceeds kPageBytes. The first step may have any size, so that the
  // undo always advances.
  Result<Plan> run() {
    const std::vector<std::string_view> keys = candidates();
    if (!may_read(keys)) return denied();
    std::string next = request_.backup ? request_.backup->end : "";
    const size_t most_bytes = std::min(kPageBytes, past_.command_limit() - kCommandHeaderBytes);
    size_t bytes = 0;
    for (size_t i = 0; i < keys.size(); ++i) {
      std::optional<Decision> decision = i < kPageKeys ? decide(keys[i]) : std::nullopt;
      if (decision && !is_selected(*decision)) decision.reset();
      if (decision) bytes += decision->write ? decision->write->state.bytes() : keys[i].size();
      const bool is_page_full = i == kPageKeys || (bytes > most_bytes && !plan_.page.steps.empty());
      if (is_page_full) {
        next = keys[i];
        break;
      }
      if (decision) add(std::move(*decision));
    }
    if (!next.empty()) plan_.page.next = Cursor{std::move(next), std::move(memo_)};
    return std::move(plan_);
  }

 private:
  struct Decision {
    Step step;
    std::optional<PlannedWrite> write{};
    std::optional<PlannedWrite> deferred{};
    bool shrinks = false;  // the write frees space, so the client may request it early (page_order.h)
    std::vector<ParentNote> notes{};
  };

  bool is_selected(const Decision& decision) const {
    return request_.selection == Selection::All || decision.shrinks == (request_.selection == Selection::Shrinking);
  }

  // Differs from `seen` only in an undo from a backup, after a compaction.
  Revision preview_revision() const { return std::max(request_.seen, past_.oldest()); }

  // The keys of the page and the first key of the next page, ascending.
  std::vector<std::string_view> candidates() const {
    const bool ends_early = request_.backup && !request_.backup->end.empty();
    const std::string end = ends_early ? request_.backup->end : auth::end_of_prefix(request_.prefix);
    std::vector<std::string_view> keys(request_.keys.begin(), request_.keys.end());
    if (keys.empty()) keys = keys_and_parents(past_, {begin_, end});
    if (request_.backup && request_.keys.empty()) {
      for (const KeyState& state : request_.backup->keys) keys.push_back(state.key);
    }
    std::erase_if(
        keys, [&](std::string_view key) { return key.empty() || key < begin_ || !key.starts_with(request_.prefix); });
    std::ranges::sort(keys);
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    keys.resize(std::min(keys.size(), kPageKeys + 1));
    return keys;
  }

  // Judges only the range of this page, because the work grows with the access lists in the range.
  bool may_read(const std::vector<std::string_view>& keys) const {
    if (request_.backup) return true;  // check_request() has demanded root
    if (!request_.keys.empty()) {
      return std::ranges::all_of(
          keys, [&](std::string_view key) { return past_.may_read({.begin = key, .single = true}, request_.to); });
    }
    const std::string end =
        keys.size() > kPageKeys ? std::string(keys.back()) + '\0' : auth::end_of_prefix(request_.prefix);
    return past_.may_read({begin_, end}, request_.to);
  }

  std::optional<KeyState> wanted_state(std::string_view key, Revision at) const {
    if (!request_.backup) return state_at(past_, key, at);
    const KeyState* const saved = find_state(request_.backup->keys, key);
    return saved != nullptr ? std::optional(*saved) : std::nullopt;
  }

  // Returns the access list that an implied znode had at the target, if the list differs in the preview. Returns
  // nullopt for a znode that is absent now, because the writes of its children restore its list (parents.h).
  std::optional<std::string> wanted_implied_acl(std::string_view path) const {
    if (request_.only_deleted) return std::nullopt;
    if (past_.version(path, past_.revision()) == nullptr && !past_.was_parent(path, past_.revision()))
      return std::nullopt;
    const std::string shown = past_.traits(path, preview_revision()).acl;
    if (!request_.backup) {
      return past_.traits(path, request_.to).acl == shown ? std::nullopt : implied_acl_at(past_, path, request_.to);
    }
    const KeyState* const saved = find_state(request_.backup->implied, path);
    return saved != nullptr && saved->acl != shown ? std::optional(saved->acl) : std::nullopt;
  }

  // Decides on a path that has no key, neither at the target nor in the preview, so only its access list can differ.
  std::optional<Decision> decide_implied(std::string_view path) {
    const std::optional<std::string> acl = wanted_implied_acl(path);
    if (!acl) return std::nullopt;
    const auto without_write = [path](Effect effect) { return Decision{{std::string(path), effect}}; };
    if (path.starts_with(kMemberKeys)) return without_write(Effect::Members);
    const std::string present = past_.traits(path, past_.revision()).acl;
    // The list is restored already, for example by an earlier attempt of this request.
    if (present == *acl) return without_write(Effect::Change);
    if (past_.last_change(path) > request_.seen || present != past_.traits(path, preview_revision()).acl)
      return without_write(Effect::Newer);
    if (past_.level() < store::kFeatureOfParentUndo) return without_write(Effect::UnknownAcl);
    PlannedWrite write = write_of(path, std::nullopt, past_.revision());
    if (!past_.may_write(item_of(write))) return without_write(Effect::Denied);
    return Decision{{std::string(path), Effect::Change}, std::move(write)};
  }

  // A *recipe* is a task queue, configuration or placement. Its keys are restored only if one revision has deleted the
  // whole recipe (recipes.h). Returns the key's last version and that revision. Returns nullopt if the key was not
  // deleted in this way, if it was created again, or if the request does not cover the whole recipe.
  std::optional<store::KeyLife> life_until_deletion(std::string_view key, const RecipeKey& recipe) {
    const bool is_covered = request_.prefix.size() <= recipe.name.size() + 1 && request_.keys.empty();
    if (!is_covered || request_.backup || request_.only_deleted) return std::nullopt;
    if (past_.version(key, request_.seen) != nullptr) return std::nullopt;
    if (memo_.name != recipe.name || memo_.kind != static_cast<uint32_t>(recipe.kind)) {
      memo_ = find_deletions(past_, recipe, request_.to, request_.seen);
    }
    const std::vector<store::KeyLife> lives = past_.lives(key, request_.seen);
    if (lives.empty() || lives.back().deleted <= request_.to) return std::nullopt;
    return std::ranges::count(memo_.deletions, lives.back().deleted) > 0 ? std::optional(lives.back()) : std::nullopt;
  }

  // Gives `wanted` the value that the counter had at its deletion. Returns false if the counter must stay as it is,
  // because the undo would then lower it.
  bool settle_counter(std::string_view key, std::optional<KeyState>& wanted,
                      const std::optional<KeyState>& shown) const {
    if (!wanted) return false;
    const store::Version* const deleted = deleted_counter(past_, key, request_.to, preview_revision());
    // The history may lack the life of the key that the backup has, and know only a later life with lower numbers.
    const bool backup_is_higher = request_.backup && deleted != nullptr && deleted->create_revision > request_.to &&
                                  is_higher_number(wanted->value.view(), deleted->value.view());
    if (deleted != nullptr && !backup_is_higher) wanted->value = deleted->value;
    return !shown || (deleted != nullptr && is_higher_number(wanted->value.view(), shown->value.view()));
  }

  // Returns the step for a key, with a write if the key can be restored now. Returns nullopt if there is nothing to
  // undo.
  std::optional<Decision> decide(std::string_view key) {
    if (key.starts_with(api::kAttributes)) return std::nullopt;  // write_of() adds these keys as companions
    const std::optional<RecipeKey> recipe = request_.are_deferred ? std::nullopt : recipe_of(past_, key);
    const std::optional<store::KeyLife> life = recipe ? life_until_deletion(key, *recipe) : std::nullopt;
    const Revision target = request_.backup ? past_.revision() : request_.to;
    // A recipe gets its state from just before the deletion, because an older state would run finished tasks again.
    const Revision at = life ? life->deleted - 1 : target;
    std::optional<KeyState> wanted = wanted_state(key, at);
    const std::optional<KeyState> shown = state_at(past_, key, preview_revision());
    if (!wanted && !shown) return decide_implied(key);
    if (request_.only_deleted && shown) return std::nullopt;
    const bool differs = !have_same_content(wanted, shown);
    const bool is_of_counter = is_counter(past_, key) || (wanted && wanted->is_counter);
    const bool is_wanted = is_of_counter ? settle_counter(key, wanted, shown) : differs;
    if (!differs && !is_wanted) return std::nullopt;
    if (!wanted && is_counter_mark(key)) return std::nullopt;

    const auto left_out = [key](Effect why) { return Decision{{std::string(key), why}}; };
    if (key.starts_with(kMemberKeys)) return left_out(Effect::Members);
    if (const std::optional<Effect> obstacle = obstacle_between(wanted, shown)) return left_out(*obstacle);
    if ((recipe && !life) || !is_wanted) return left_out(Effect::Recipe);

    Decision decision{{std::string(key), shown ? Effect::Change : Effect::Create}};
    if (!wanted) decision.step.effect = Effect::Delete;
    decision.shrinks =
        shown && (!wanted || wanted->value.size() + wanted->acl.size() < shown->value.size() + shown->acl.size());
    if (has_changed_since_preview(key, shown)) {
      // A key that has the wanted content already counts as written, so that a retry gets the same answer.
      if (!have_same_content(wanted, state_at(past_, key, past_.revision()))) decision.step.effect = Effect::Newer;
      return decision;
    }
    PlannedWrite write = write_of(key, std::move(wanted), at);
    decision.notes = settle_parents(past_, request_, write.state);
    if (!past_.may_write(item_of(write))) return left_out(Effect::Denied);
    if (recipe && life && recipe->is_record) {
      // Running programs act on this key as soon as it exists. So the write is deferred: the client requests such keys
      // after all pages, in the order of their creation.
      decision.step.turn = life->last->create_revision;
      decision.step.as_of = at;
      decision.deferred = std::move(write);
    } else {
      decision.write = std::move(write);
    }
    return decision;
  }

  bool has_changed_since_preview(std::string_view key, const std::optional<KeyState>& shown) const {
    return past_.last_change(key) > request_.seen || (shown && past_.traits(key, past_.revision()).acl != shown->acl);
  }

  // Builds a write that is conditional on the key's present version. Without `wanted`, the write is a deletion.
  PlannedWrite write_of(std::string_view key, std::optional<KeyState> wanted, Revision at) {
    const Revision now = past_.revision();
    const store::Version* const present = past_.version(key, now);
    PlannedWrite write{.state = {.key = std::string(key), .value = {}, .acl = {}},
                       .deletes = !wanted,
                       .expected = present == nullptr ? Revision(0) : present->mod_revision,
                       .expected_acl = past_.traits(key, now).acl_version};
    if (wanted) {
      write.state = std::move(*wanted);
      counters_.complete(write.state, at);
    } else if (past_.level() >= store::kFeatureOfParentUndo) {
      const std::optional<std::string> acl = wanted_implied_acl(key);
      write.sets_acl = acl.has_value();
      write.state.acl = acl.value_or("");
    }
    // Consul's flags and lock index are in a second key, the companion. An empty value deletes the companion.
    const discovery::Attributes attributes{.flags = write.state.flags, .lock_index = write.state.lock_index};
    if (attributes != discovery::Attributes()) write.companion_value = discovery::encode(attributes);
    std::string companion = attributes_key(key);
    if (!write.companion_value.empty() || past_.version(companion, now) != nullptr)
      write.companion = std::move(companion);
    return write;
  }

  void add(Decision decision) {
    std::vector<ParentNote>& notes = plan_.page.parents;
    for (ParentNote& note : decision.notes) {
      if (notes.size() < kMostParentNotes && std::ranges::count(notes, note) == 0) notes.push_back(std::move(note));
    }
    if (decision.write) {
      decision.write->step = plan_.page.steps.size();
      plan_.writes.push_back(std::move(*decision.write));
    }
    if (decision.deferred) plan_.deferred.push_back(std::move(*decision.deferred));
    plan_.page.steps.push_back(std::move(decision.step));
  }

  const store::Past& past_;
  const UndoRequest& request_;
  const std::string begin_;
  RecipeMemo memo_;
  CounterReader counters_{past_};
  Plan plan_;
};

}  // namespace

store::Revert Plan::command() const {
  store::Revert revert;
  revert.memory_ceiling = memory_ceiling;
  revert.keys.reserve(writes.size());
  for (const PlannedWrite& write : writes) revert.keys.push_back(item_of(write));
  return revert;
}

void Plan::on_applied(const store::RevertResult& result) {
  for (const uint32_t position : result.skipped) page.steps[writes.at(position).step].effect = Effect::Newer;
}

Error short_of_memory() {
  return {Code::Refused,
          "memory is short, so further writes would drop the history that the undo reads: run `witan backup FILE` "
          "now, and add --from FILE"};
}

// The last page needs no history after its own writes.
bool keeps_target(const store::Past& past, const UndoRequest& request, const Plan& plan,
                  const store::RevertForecast& earlier) {
  constexpr size_t kMargin = 3;  // the index and the history of a small key need more memory than its command
  const bool is_last = !plan.page.next && request.selection == Selection::All;
  if (request.backup || is_last || plan.writes.empty()) return true;
  size_t bytes = 0;
  for (const PlannedWrite& write : plan.writes) {
    const store::Version* const replaced = past.version(write.state.key, past.revision());
    bytes += kMargin * write.state.bytes() + (replaced == nullptr ? 0 : replaced->value.size());
  }
  return past.keeps(request.to, static_cast<int64_t>(bytes), earlier);
}

Result<Plan> plan_page(const store::Past& past, const UndoRequest& request) {
  TRY(check_request(past, request));
  Plan plan = TRY(PagePlanner(past, request).run());
  if (request.applies && !keeps_target(past, request, plan, {})) return short_of_memory();
  plan.memory_ceiling = memory_ceiling_of(past, request);
  if (request.forecast && !request.applies) plan.page.forecast = extend_forecast(past, request, plan);
  return plan;
}

BackupPage read_backup_page(const store::Past& backup, const UndoRequest& request) {
  const std::string end = auth::end_of_prefix(request.prefix);
  const std::vector<std::string_view> keys =
      keys_and_parents(backup, {std::max(request.prefix, request.cursor.key), end});
  CounterReader counters(backup);
  BackupPage page;
  size_t bytes = 0;
  for (size_t i = 0; i < keys.size(); ++i) {
    std::optional<KeyState> state = state_at(backup, keys[i], request.to);
    if (state) {
      counters.complete(*state, request.to);
      if (!state->obstacle && recipe_of(backup, keys[i])) state->obstacle = Effect::Recipe;
      state->is_counter = is_counter(backup, keys[i]);
      bytes += state->bytes();
    }
    std::optional<std::string> acl = state ? std::nullopt : implied_acl_at(backup, keys[i], request.to);
    if (acl) bytes += keys[i].size() + acl->size();
    if (i == kPageKeys || (bytes > kPageBytes && i > 0)) {
      page.end = keys[i];
      break;
    }
    if (state) page.keys.push_back(std::move(*state));
    if (acl) page.implied.push_back({.key = std::string(keys[i]), .value = {}, .acl = std::move(*acl)});
  }
  return page;
}

}  // namespace witan::undo
