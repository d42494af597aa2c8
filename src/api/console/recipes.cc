// The endpoint that lists the locks, groups, queues, placements or configurations of a survey.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>

#include "api/console/call.h"
#include "api/console/holders.h"
#include "api/console/survey.h"
#include "api/console/walk.h"
#include "services/discovery/clearance.h"
#include "services/discovery/rows.h"
#include "services/inventory/recipe_keys.h"

namespace witan::console {
namespace {

constexpr size_t kListedNames = 100;
constexpr size_t kListedKeys = 50;  // of a lock or group
constexpr size_t kListedValue = 256;
// Keys may be as large as a request, so their bytes are limited, too.
constexpr size_t kListedBytes = size_t{2} << 20;

using Form = Survey::Form;

inventory::LockKind kind_of(Form form, const Survey::Line& line) {
  inventory::LockKind kind(form);
  for (const store::KeyVersion& key : line.keys) kind.add_value(key.version->value.view());
  return kind;
}

store::KeyRange control_keys_of(const std::string& placement) {
  return discovery::prefix_range(placement + std::string(inventory::placement::kControl));
}

void write_state(wire::JsonWriter& out, const inventory::Summary& summary) {
  if (!summary.stalls.empty()) out.key("stalls").raw(summary.stalls_json());
  out.field("problems", summary.problems).key("figures").open('{');
  for (const auto& [name, value] : summary.figures) out.field(name, value);
  out.close('}');
}

// Adds the holders and waiters to `sessions`. Returns the bytes of the written keys.
size_t write_line(Call& call, Form form, const Survey::Line& line, ListedSessions& sessions) {
  wire::JsonWriter& out = call.out;
  out.field("count", line.keys.size()).optional("limit", line.limit);
  if (form == Form::Entry) {
    const store::Version& attributes = *line.keys.front().version;
    const std::string session = discovery::decode_attributes(attributes.value).session;
    out.field("session", session).field("since_ms", attributes.modified.ms());
    sessions.consul.push_back(session);
    return session.size();
  }
  std::vector<store::KeyVersion> first(std::min(kListedKeys, line.keys.size()));
  const auto created = [](const store::KeyVersion& key) { return key.version->create_revision; };
  std::ranges::partial_sort_copy(line.keys, first, {}, created, created);
  size_t bytes = 0;
  const auto write = [&](const store::KeyVersion& key) {
    if (bytes < kListedBytes) write_key(out, key, kListedValue);
    bytes += key.key.size();
  };
  out.key("keys").open('[');
  std::ranges::for_each(first, write);
  for (const store::KeyVersion& key : first) sessions.leases.push_back(key.version->lease);
  out.close(']').key("ids").open('[');
  for (const store::KeyVersion& id : line.ids) {
    const bool is_listed = std::ranges::count(first, id.version->create_revision, created) > 0;
    if (is_listed && call.visitor.may(auth::Verb::Read, store::KeyRange::single(id.key))) write(id);
  }
  out.close(']');
  return bytes;
}

// A match of the filter. It refers to the survey.
struct Candidate {
  const std::string* name = nullptr;
  std::string_view folder;  // below the name, with the keys that the visitor must be able to read
  Form form = Form::Leases;
  const Survey::Line* line = nullptr;             // of a lock or group
  const inventory::RecipeState* state = nullptr;  // of a queue, placement or configuration
  std::string_view kind{};
  inventory::Sight sight = inventory::Sight::StateFolder;

  store::KeyRange keys() const {
    return folder.empty() ? store::KeyRange::single(*name) : discovery::prefix_range(*name + std::string(folder));
  }
};

// `kind` is "failing" for the queues, placements and configurations that have a problem. Such recipes also come first
// in the list of their own kind, because a list is cut after kListedNames.
std::vector<Candidate> candidates_of(const Survey& survey, const Visitor& visitor, std::string_view kind,
                                     const std::string& filter) {
  const std::string wanted = absl::AsciiStrToLower(filter);
  const auto matches = [&](const std::string& name) { return absl::AsciiStrToLower(name).contains(wanted); };
  std::vector<Candidate> found;
  if (kind == "locks" || kind == "groups") {
    for (const auto& [id, line] : survey.lines) {
      const auto& [name, form] = id;
      const inventory::LockKind lock = kind_of(form, line);
      if (line.keys.empty() || !matches(name) || lock.is_group() != (kind == "groups")) continue;
      found.push_back({&name, form == Form::Entry ? "" : "/", form, &line, nullptr, lock.name()});
    }
    return found;
  }
  std::vector<Candidate> healthy;
  for (const auto& [recipe_kind, recipes] : survey.recipes) {
    const std::string_view singular = name_of(recipe_kind);
    if (kind != "failing" && !kind.starts_with(singular)) continue;
    for (const auto& [name, state] : recipes) {
      if (!matches(name)) continue;
      const bool sees_control =
          recipe_kind == inventory::RecipeKind::Placement && visitor.may(auth::Verb::Read, control_keys_of(name));
      const inventory::Sight sight = sees_control ? inventory::Sight::All : inventory::Sight::StateFolder;
      std::vector<Candidate>& list = state->summary(sight).problems.empty() ? healthy : found;
      list.push_back(
          {.name = &name, .folder = state_folder(recipe_kind), .state = state.get(), .kind = singular, .sight = sight});
    }
  }
  if (kind != "failing") found.insert(found.end(), healthy.begin(), healthy.end());
  return found;
}

// Writes the candidates that the visitor may read. The survey has the keys of all users, and only the store knows the
// ACLs of znodes, so the keys of each candidate are counted as the visitor first. The count has the survey's revision,
// so that the ACLs of znodes which were deleted since then apply, too.
struct Listing {
  CallPtr call;
  SurveyPtr survey;
  std::vector<Candidate> candidates;
  size_t next = 0;
  size_t written = 0;
  size_t bytes = 0;
  size_t reads = 0;
  ListedSessions sessions{.has_read_keys = true};

  bool has_room() const { return written < kListedNames && bytes < kListedBytes && reads < 20 * kListedNames; }
  // Consul's rules also show a lock.
  bool is_readable_entry(const Candidate& one) const {
    const Result<const discovery::View*> view = view_of(call->context);
    if (one.form != Form::Entry || !view || !one.name->starts_with((*view)->kv_root())) return false;
    const std::string& root = (*view)->kv_root();
    const auth::Need need{.resource = auth::Resource::Entry, .name = one.name->substr(root.size()), .root = root};
    return discovery::Clearance{call->visitor.rights, call->visitor.subject}.check(need, **view).has_value();
  }
  void write(const Candidate& one) {
    ++written;
    bytes += one.name->size();
    call->out.open('{').field("name", base64_of(*one.name)).field(one.line != nullptr ? "kind" : "recipe", one.kind);
    if (one.line != nullptr) bytes += write_line(*call, one.form, *one.line, sessions);
    if (one.state != nullptr) write_state(call->out, one.state->summary(one.sight));
    call->out.close('}');
  }
};

void continue_listing(const std::shared_ptr<Listing>& listing);

// `done` learns whether the store lets the visitor read the keys.
void try_reading(Listing& listing, const store::KeyRange& keys, Function<void(bool)> done) {
  ++listing.reads;
  read_range(
      listing.call->context, listing.call->visitor,
      {.range = {keys.begin, keys.end}, .revision = listing.survey->revision, .count_only = true},
      [done = std::move(done)](const Result<store::RangeResult>& counted) mutable { done(counted.has_value()); });
}

// The ACLs of znodes may also hide the control keys of a placement.
void write_readable(const std::shared_ptr<Listing>& listing, const Candidate& readable) {
  auto write = [listing, one = readable](bool sees_control) mutable {
    if (!sees_control) one.sight = inventory::Sight::StateFolder;
    listing->write(one);
    continue_listing(listing);
  };
  if (readable.sight == inventory::Sight::StateFolder) return write(false);
  try_reading(*listing, control_keys_of(*readable.name), std::move(write));
}

void continue_listing(const std::shared_ptr<Listing>& listing) {
  Call& call = *listing->call;
  while (listing->next < listing->candidates.size() && listing->has_room()) {
    const Candidate& one = listing->candidates[listing->next++];
    const store::KeyRange keys = one.keys();
    if (call.visitor.rights->is_root() || listing->is_readable_entry(one)) {
      listing->write(one);
    } else if (call.visitor.may(auth::Verb::Read, keys)) {
      return try_reading(*listing, keys, [listing, &one](bool is_readable) {
        is_readable ? write_readable(listing, one) : continue_listing(listing);
      });
    }
  }
  call.out.close(']').optional("more", listing->next < listing->candidates.size());
  call.out.optional("incomplete", listing->survey->incomplete);
  call.out.field("age_ms", (call.context.loop.now() - listing->survey->begun) / milliseconds(1));
  call.out.field("unchanged_ms", (listing->survey->due - call.context.loop.now()) / milliseconds(1));
  finish_with_holders(listing->call, std::move(listing->sessions));
}

}  // namespace

Result<> list_recipes(const CallPtr& call) {
  constexpr std::string_view kKinds[] = {"locks", "groups", "queues", "placements", "configurations", "failing"};
  const std::string kind = call->in("kind").text();
  const std::string filter = TRY(bytes_of(call->in("filter")));
  TRY(call->document.check());
  if (std::ranges::count(kKinds, kind) == 0) return fail(Code::Invalid, "there is no such kind of recipe");
  if (!call->visitor.is_user && !call->visitor.entries.next_listed("")) return std::unexpected(denied("read keys"));
  call->context.surveyor.get(call->context, [call, kind, filter](const Result<SurveyPtr>& survey) {
    if (!survey) return call->finish(std::unexpected(survey.error()));
    call->out.key("found").open('[');
    continue_listing(std::make_shared<Listing>(call, *survey, candidates_of(**survey, call->visitor, kind, filter)));
  });
  return {};
}

}  // namespace witan::console
