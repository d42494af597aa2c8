#include "recipes/placement/records.h"

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>

#include <fmt/format.h>

#include "client/connection/names.h"
#include "foundation/base/utf8.h"
#include "foundation/wire/json.h"
#include "recipes/placement/extension_fields.h"

namespace witan::placement {
namespace {

constexpr uint32_t kFormat = 1;
// Programs that know no holders reject this format of a definition, so they stay out of strict placements.
constexpr uint32_t kStrictFormat = 2;
// Likewise for programs that know no Extensions.
constexpr uint32_t kExtendedFormat = 3;
constexpr std::array<std::string_view, 5> kReasonNames = {"assigned", "dropped", "stopped", "lost", "reset"};
constexpr int64_t kLongestMs = milliseconds(std::chrono::years(100)).count();
constexpr int64_t kMaxThrottle = 1000;  // a participant has a thread for each transition
constexpr int64_t kMaxWeight = 10'000;
constexpr size_t kMaxAddress = 255;

Result<> check_range(std::string_view what, int64_t value, int64_t least, int64_t most) {
  if (value >= least && value <= most) return {};
  return fail(Code::Invalid, fmt::format("{} must be between {} and {}", what, least, most));
}

Result<> check_storage(std::string_view storage) {
  if (storage.empty()) return {};
  return client::check_name("the identity of the storage", storage, kMaxName);
}

Result<> check_holder(const Holder& holder) {
  TRY(check_id(holder.id));
  return check_storage(holder.storage);
}

Result<> check_durability(const Definition& definition) {
  if (!definition.is_strict()) {
    if (definition.min_holders == 1) return {};
    return fail(Code::Invalid, "only a strict placement has a minimum of holders");
  }
  if (!definition.model.has_standby() || definition.model.bounds() != std::vector<uint32_t>{1}) {
    return fail(Code::Invalid,
                "a strict placement needs a model with one primary, no other state with a bound, and a "
                "state for the other replicas");
  }
  return check_range("the minimum of holders", definition.min_holders, 1, definition.replicas);
}

Result<> check_extensions(const Definition& definition) {
  const Extensions& extensions = definition.extensions;
  if (extensions.compares_versions && !definition.is_strict()) {
    return fail(Code::Invalid, "only a strict placement can compare versions");
  }
  if (extensions.has_weights() && definition.own_planner) {
    return fail(Code::Invalid, "weights need the built-in planner");
  }
  TRY(check_range("the timeout for holders in milliseconds", extensions.holder_timeout.count(), 0, kLongestMs));
  TRY(check_range("the tolerance in percent", extensions.tolerance_percent, 1, 100));
  return check_dimensions(extensions.dimensions);
}

// The lowest format that can hold the definition, so that as many programs as possible can read the definition.
uint32_t format_of(const Definition& definition) {
  if (definition.extensions != Extensions()) return kExtendedFormat;
  return definition.is_strict() ? kStrictFormat : kFormat;
}

wire::JsonWriter begin_record(uint32_t format = kFormat) {
  wire::JsonWriter out;
  out.open('{').field("format", format);
  return out;
}

Result<> read(const wire::Json& in, Definition& out) {
  std::vector<ModelState> states;
  for (const wire::Json& state : in["states"].items()) {
    states.push_back({state["name"].text(), state["bound"].number<uint32_t>()});
  }
  ModelTransitions transitions;
  for (const wire::Json& each : in["transitions"].items())
    transitions.emplace_back(each["from"].text(), each["to"].text());
  out.model = TRY(Model::make(std::move(states), std::move(transitions)));
  out.partitions = read_number(in["partitions"]);
  out.replicas = read_number(in["replicas"], out.replicas);
  out.tags = in["tags"].texts();
  out.min_replicas = read_number(in["min_replicas"]);
  out.delay = milliseconds(read_number(in["delay_ms"], out.delay.count()));
  out.throttle = read_number(in["throttle"], out.throttle);
  out.total_throttle = read_number(in["total_throttle"], out.total_throttle);
  out.transition_timeout = milliseconds(read_number(in["transition_timeout_ms"], out.transition_timeout.count()));
  out.max_absent_percent = read_number(in["max_absent_percent"], out.max_absent_percent);
  out.maintenance = in["maintenance"].flag();
  out.own_planner = in["own_planner"].flag();
  const auto format = in["format"].number<uint32_t>();
  if (format == kExtendedFormat) out.extensions = read_extensions(in);
  if (format == kStrictFormat || (format == kExtendedFormat && in["strict"].flag())) {
    out.strictness = Strictness::Strict;
    out.min_holders = read_number(in["min_holders"], out.min_holders);
  }
  return check(out);
}

Result<> read(const wire::Json& in, Profile& out) {
  out = {.zone = in["zone"].text(),
         .address = in["address"].text(),
         .weight = read_number(in["weight"], 1),
         .capacity = read_number(in["capacity"]),
         .tags = in["tags"].texts(),
         .storage = in["storage"].text(),
         .leaving = in["leaving"].flag(),
         .expired = in["expired"].flag(),
         .capacities = read_amounts(in["capacities"]),
         .knows_extensions = in["knows_extensions"].flag(),
         .reports_versions = in["reports_versions"].flag()};
  return check(out);
}

Result<> read(const wire::Json& in, Order& out) {
  const auto* reason = std::ranges::find(kReasonNames, in["reason"].text(kReasonNames[0]));
  out = {in["state"].text(), in["slot"].number<uint32_t>(), static_cast<Reason>(reason - kReasonNames.begin())};
  if (reason == kReasonNames.end() || out.reason == Reason::Lost) return fail(Code::Invalid, "the reason is unknown");
  out.epoch = read_number(in["epoch"]);
  out.retire = in["retire"].text();
  return out.retire.empty() ? Result<>() : check_id(out.retire);
}

Result<> read(const wire::Json& in, Report& out) {
  out = {.state = in["state"].text(),
         .order = read_number(in["order"]),
         .token = read_number(in["token"]),
         .error = shortened(in["error"].text())};
  if (const wire::Json claim = in["claim"]) out.claim = {claim["state"].text(), claim["slot"].number<uint32_t>()};
  return {};
}

Result<> read(const wire::Json& in, Inquiry& out) {
  out = {.after = read_number(in["after"]), .error = shortened(in["error"].text()), .active = in["active"].flag()};
  if (in["version"]) out.version = read_version(in["version"]);
  return {};
}

Result<> read(const wire::Json& in, WeightRecord& out) {
  out.weights = read_amounts(in["weights"]);
  return check_weights(out.weights);
}

Result<> read(const wire::Json& in, IdList& out) {
  out.ids = in["ids"].texts();
  out.controller = read_number(in["controller"]);
  out.tracks_holders = in["tracks_holders"].flag();
  if (in["ceilings"]) out.ceilings = read_ceilings(in["ceilings"]);
  return check(out);
}

Holder read_holder(const wire::Json& in) { return {in["id"].text(), in["storage"].text()}; }

Result<> read(const wire::Json& in, Holders& out) {
  out.epoch = read_number(in["epoch"]);
  for (const wire::Json& each : in["holders"].items()) out.current.push_back(read_holder(each));
  for (const wire::Json& each : in["former"].items()) {
    out.former.push_back({read_holder(each), read_number(each["epoch"])});
  }
  if (in["versions"]) out.versions = read_version_record(in["versions"]);
  return check(out);
}

Result<> read(const wire::Json& in, DrainRecord& out) {
  out.evacuate = in["evacuate"].flag();
  return {};
}

Result<> read(const wire::Json& in, ControllerRecord& out) {
  out = {.name = in["name"].text(),
         .problem = shortened(in["problem"].text()),
         .idle = in["idle"].flag(),
         .lacks_capacity = in["lacks_capacity"].flag()};
  return client::check_name("the name", out.name, kMaxName);
}

}  // namespace

std::string_view reason_name(Reason reason) { return kReasonNames[static_cast<size_t>(reason)]; }

size_t Definition::least_replicas() const {
  const int64_t wanted = min_replicas > 0 ? min_replicas : replicas - 1;
  return static_cast<size_t>(std::max(wanted, min_holders));
}

std::string shortened(std::string_view error) {
  std::string text;
  while (!error.empty()) {
    const size_t length = utf8_length(error);
    if (text.size() + std::max<size_t>(length, 1) > kMaxError) break;
    text += length == 0 ? "?" : error.substr(0, length);
    error.remove_prefix(std::max<size_t>(length, 1));
  }
  return text;
}

Error no_such_placement(const Keys& keys) {
  return {Code::NotFound, fmt::format("there is no placement {}: check the name, or create it", keys.name())};
}

Error no_such_participant(const Keys& keys, std::string_view id) {
  return {Code::NotFound, fmt::format("the placement {} has no participant {}", keys.name(), id)};
}

Error unreadable_definition(const Keys& keys, const Error& cause) {
  return {Code::Corrupt,
          fmt::format("the key {} is unreadable ({}): put its earlier value back, or delete the placement",
                      keys.definition(), cause.message)};
}

// ---- Limits -------------------------------------------------------------------------------------

Result<> check_id(std::string_view id) {
  if (is_id(id)) return {};
  return fail(Code::Invalid, fmt::format("the id of a participant must have 1 to {} bytes of UTF-8 without control "
                                         "characters, '/' and ','",
                                         kMaxName));
}

Result<> check_partition(const Definition& definition, int64_t partition) {
  if (partition >= 0 && partition < definition.partitions) return {};
  return fail(Code::Invalid, fmt::format("there is no partition {}: the numbers go from 0 to {}", partition,
                                         definition.partitions - 1));
}

Result<> check(const Definition& definition) {
  const auto most = static_cast<int64_t>(definition.model.most_replicas());
  TRY(check_range("the number of partitions", definition.partitions, 1, kMaxPartitions));
  TRY(check_range(std::cmp_less(most, kMaxReplicas) ? "with the bounds of this model, the number of replicas"
                                                    : "the number of replicas",
                  definition.replicas, 1, most));
  TRY(check_range("the minimum of replicas", definition.min_replicas, 0, definition.replicas));
  TRY(check_range("the delay in milliseconds", definition.delay.count(), 0, kLongestMs));
  TRY(check_range("the throttle", definition.throttle, 1, kMaxThrottle));
  TRY(check_range("the total throttle", definition.total_throttle, 1, INT32_MAX));
  TRY(check_range("the transition timeout in milliseconds", definition.transition_timeout.count(), 1, kLongestMs));
  TRY(check_range("the percentage of absent participants", definition.max_absent_percent, 0, 100));
  TRY(check_durability(definition));
  TRY(check_extensions(definition));
  return client::check_tags(definition.tags, kMaxTags, kMaxName);
}

Result<> check(const Profile& profile) {
  if (!profile.zone.empty()) TRY(client::check_name("the zone", profile.zone, kMaxName));
  if (!profile.address.empty()) TRY(client::check_name("the address", profile.address, kMaxAddress));
  TRY(check_range("the weight", profile.weight, 1, kMaxWeight));
  TRY(check_range("the capacity", profile.capacity, 0, INT32_MAX));
  TRY(check_storage(profile.storage));
  TRY(check_capacities(profile.capacities));
  return client::check_tags(profile.tags, kMaxTags, kMaxName);
}

Result<> check(const IdList& list) {
  if (list.ids.size() > kMaxPreference) {
    return fail(Code::Invalid, fmt::format("the list has more than {} ids", kMaxPreference));
  }
  for (const std::string& id : list.ids) {
    TRY(check_id(id));
    if (std::ranges::count(list.ids, id) > 1) return fail(Code::Invalid, fmt::format("the list has {} twice", id));
  }
  if (!list.ceilings) return {};
  for (const Holder& each : list.ceilings->witnesses()) TRY(check_holder(each));
  return {};
}

Result<> check(const Holders& holders) {
  if (holders.current.size() > kMaxHolders || holders.former.size() > kMaxHolders) {
    return fail(Code::Invalid, fmt::format("a list has more than {} holders", kMaxHolders));
  }
  for (const Holder& each : holders.current) {
    TRY(check_holder(each));
    if (std::ranges::count(holders.current, each.id, &Holder::id) > 1) {
      return fail(Code::Invalid, fmt::format("the holders have {} twice", each.id));
    }
  }
  for (const FormerHolder& each : holders.former) TRY(check_holder(each.holder));
  if (!holders.versions) return {};
  for (const SkippedHolder& each : holders.versions->skipped) TRY(check_holder(each.holder));
  return {};
}

// ---- Encoding -----------------------------------------------------------------------------------

std::string encode(const Definition& definition) {
  wire::JsonWriter out = begin_record(format_of(definition));
  out.field("partitions", definition.partitions).field("replicas", definition.replicas).key("states").open('[');
  for (const ModelState& state : definition.model.states()) {
    out.open('{').field("name", state.name).optional("bound", state.bound).close('}');
  }
  out.close(']').key("transitions").open('[');
  for (const auto& [from, to] : definition.model.transitions())
    out.open('{').field("from", from).field("to", to).close('}');
  out.close(']').optional("tags", definition.tags).optional("min_replicas", definition.min_replicas);
  out.field("delay_ms", definition.delay.count()).field("transition_timeout_ms", definition.transition_timeout.count());
  out.field("throttle", definition.throttle).field("total_throttle", definition.total_throttle);
  out.field("max_absent_percent", definition.max_absent_percent);
  out.optional("maintenance", definition.maintenance).optional("own_planner", definition.own_planner);
  if (definition.is_strict()) out.field("min_holders", definition.min_holders);
  if (format_of(definition) == kExtendedFormat) {
    write_extensions(out.field("strict", definition.is_strict()), definition.extensions);
  }
  return out.close('}').take();
}

std::string encode(const Profile& profile) {
  wire::JsonWriter out = begin_record();
  out.optional("zone", profile.zone).optional("address", profile.address).field("weight", profile.weight);
  out.optional("capacity", profile.capacity).optional("tags", profile.tags).optional("storage", profile.storage);
  if (!profile.capacities.empty()) write_amounts(out, "capacities", profile.capacities);
  out.optional("knows_extensions", profile.knows_extensions).optional("reports_versions", profile.reports_versions);
  return out.optional("leaving", profile.leaving).optional("expired", profile.expired).close('}').take();
}

std::string encode(const Order& order) {
  wire::JsonWriter out = begin_record();
  out.field("state", order.state).optional("slot", order.slot);
  if (order.reason != Reason::Assigned) out.field("reason", reason_name(order.reason));
  out.optional("epoch", order.epoch).optional("retire", order.retire);
  return out.close('}').take();
}

std::string encode(const Report& report) {
  wire::JsonWriter out = begin_record();
  out.field("state", report.state).optional("order", report.order).optional("token", report.token);
  if (report.claim) {
    out.key("claim").open('{').field("state", report.claim->state).field("slot", report.claim->slot).close('}');
  }
  return out.optional("error", report.error).close('}').take();
}

std::string encode(const Inquiry& inquiry) {
  wire::JsonWriter out = begin_record();
  out.field("after", inquiry.after).optional("error", inquiry.error).optional("active", inquiry.active);
  if (inquiry.version) write_version(out, "version", *inquiry.version);
  return out.close('}').take();
}

std::string encode(const WeightRecord& record) {
  wire::JsonWriter out = begin_record();
  write_amounts(out, "weights", record.weights);
  return out.close('}').take();
}

std::string encode(const IdList& list) {
  wire::JsonWriter out = begin_record();
  out.field("ids", list.ids).optional("controller", list.controller).optional("tracks_holders", list.tracks_holders);
  if (list.ceilings) write_ceilings(out, *list.ceilings);
  return out.close('}').take();
}

std::string encode(const Holders& holders) {
  wire::JsonWriter out = begin_record();
  out.field("epoch", holders.epoch).key("holders").open('[');
  for (const Holder& each : holders.current) {
    out.open('{').field("id", each.id).optional("storage", each.storage).close('}');
  }
  out.close(']').key("former").open('[');
  for (const auto& [holder, epoch] : holders.former) {
    out.open('{').field("id", holder.id).optional("storage", holder.storage).field("epoch", epoch).close('}');
  }
  out.close(']');
  if (holders.versions) write_version_record(out, *holders.versions);
  return out.close('}').take();
}

std::string encode(const DrainRecord& drain) {
  return begin_record().field("evacuate", drain.evacuate).close('}').take();
}

std::string encode(const ControllerRecord& controller) {
  wire::JsonWriter out = begin_record();
  out.field("name", controller.name).optional("problem", controller.problem).optional("idle", controller.idle);
  out.optional("lacks_capacity", controller.lacks_capacity);
  out.field("tracks_holders", true).field("knows_extensions", true);  // 0.6.0 checks these two fields
  return out.close('}').take();
}

template <class Record>
Result<Record> decode(std::string_view bytes) {
  const wire::JsonDocument document(bytes);
  const auto format = document.root()["format"].number<uint32_t>();
  TRY(document.check());
  constexpr uint32_t kLatest = std::is_same_v<Record, Definition> ? kExtendedFormat : kFormat;
  if (format < kFormat || format > kLatest) {
    return fail(Code::Invalid, fmt::format("the value has the format {}, and this program reads {}", format, kLatest));
  }
  Record record;
  const Result<> valid = read(document.root(), record);
  TRY(document.check());
  TRY(valid);
  return record;
}
template Result<Definition> decode(std::string_view);
template Result<Profile> decode(std::string_view);
template Result<Order> decode(std::string_view);
template Result<Report> decode(std::string_view);
template Result<Inquiry> decode(std::string_view);
template Result<WeightRecord> decode(std::string_view);
template Result<IdList> decode(std::string_view);
template Result<Holders> decode(std::string_view);
template Result<DrainRecord> decode(std::string_view);
template Result<ControllerRecord> decode(std::string_view);

}  // namespace witan::placement
