// /v1/event. An event is a key below kEvents, and the revision of the key orders the events.
//
// Go's client computes the index of an event from its id, as the XOR of the two halves, and compares the result with
// the index of the list. The halves of an id differ by the revision, so that this index is the revision.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <re2/re2.h>

#include "api/consul/operators/endpoints.h"
#include "foundation/base/json.h"
#include "foundation/wire/lossy_json.h"

namespace witan::api::consul {
namespace {

using discovery::kEvents;

constexpr size_t kMaxRecipientBytes = 256 << 10;

struct UserEvent {
  std::string name;
  std::string payload;  // in base64
  std::string node_filter;
  std::string service_filter;
  std::string tag_filter;
  uint64_t number = 0;  // random; the first half of the id
  int64_t revision = 0;
};

std::string event_json(const UserEvent& event) {
  wire::JsonWriter out;
  out.open('{').field("ID", uuid_text(event.number, event.number ^ event.revision)).field("Name", event.name);
  out.key("Payload").raw(event.payload.empty() ? "null" : json_string(event.payload));
  out.field("NodeFilter", event.node_filter).field("ServiceFilter", event.service_filter);
  return out.field("TagFilter", event.tag_filter).field("Version", 1).field("LTime", event.revision).close('}').take();
}

// The value is one line of JSON that begins with the name. With a filter, the segments of the recipients follow, each
// between two line feeds. So a query selects its events without a parser.
std::string encode_event(const UserEvent& event, std::string_view recipients) {
  wire::JsonWriter out;
  out.open('{').field("name", event.name).optional("payload", event.payload).optional("node", event.node_filter);
  return out.optional("service", event.service_filter)
      .optional("tag", event.tag_filter)
      .close('}')
      .take()
      .append(recipients);
}

std::optional<UserEvent> decode_event(const View::Keys::Item& item) {
  const std::string_view value = item.second->value;
  const wire::JsonDocument document(
      wire::with_valid_characters(value.substr(0, std::min(value.find('\n'), 8 * kMaxEventBytes))));
  const wire::Json in = document.root();
  UserEvent event{in["name"].text(), in["payload"].text(), in["node"].text(), in["service"].text(), in["tag"].text()};
  event.revision = item.second->mod_revision.value;
  std::string payload;
  const bool valid = document.check() && absl::Base64Unescape(event.payload, &payload) &&
                     absl::SimpleHexAtoi(std::string(item.first.view().substr(kEvents.size())), &event.number);
  return valid ? std::optional(std::move(event)) : std::nullopt;
}

// Newest first.
std::vector<const View::Keys::Item*> stored_events(const View& view) {
  std::vector<const View::Keys::Item*> items;
  for (const auto& item : view.keys_in(prefix_range(kEvents))) items.push_back(&item);
  std::ranges::sort(items, std::greater(),
                    [](const auto* item) { return std::pair(item->second->mod_revision, item->first.view()); });
  return items;
}

// The newest `most` events for the node of the caller, newest first.
std::vector<UserEvent> events_for(const Request& request, const View& view, size_t most) {
  const std::string_view name = request.target.get("name");
  const std::string start = name.empty() ? "" : R"({"name":)" + json_string(name);
  const std::string recipient = '\n' + registry::segment(agent_node(view, request.caller).name) + '\n';
  std::vector<UserEvent> events;
  for (const auto* item : stored_events(view)) {
    const std::string_view value = item->second->value;
    if (!value.starts_with(start) || (value.contains('\n') && !value.contains(recipient))) continue;
    std::optional<UserEvent> event = decode_event(*item);
    if (event && request.clearance.may_read(auth::Resource::Event, event->name)) events.push_back(std::move(*event));
    if (events.size() == most) break;
  }
  return events;
}

Result<std::unique_ptr<RE2>> event_filter(std::string_view subject, const std::string& pattern) {
  auto filter = std::make_unique<RE2>(pattern, RE2::Quiet);
  if (filter->ok()) return filter;
  return fail(Code::Refused, fmt::format("Invalid {} filter: error parsing regexp: {}", subject, filter->error()));
}

// The filters are evaluated once, so that a later registration does not bring an old event to a node.
Result<std::string> recipients_of(const UserEvent& event, const registry::Catalog& catalog) {
  if (event.node_filter.empty() && event.service_filter.empty()) return "";
  const auto node = TRY(event_filter("node", event.node_filter));
  const auto service = TRY(event_filter("service", event.service_filter));
  const auto tag = TRY(event_filter("tag", event.tag_filter));
  const auto has_tag = [&](const std::string& text) { return RE2::PartialMatch(text, *tag); };
  const auto is_wanted = [&](const registry::ServicePtr& one) {
    return (RE2::PartialMatch(one->name, *service) || RE2::PartialMatch(one->id, *service)) &&
           (event.tag_filter.empty() || std::ranges::any_of(one->tags, has_tag));
  };
  std::string text = "\n";
  for (const registry::NodePtr& one : catalog.nodes()) {
    if (!RE2::PartialMatch(one->name, *node)) continue;
    if (!event.service_filter.empty() && std::ranges::none_of(catalog.services_on(one->name), is_wanted)) continue;
    text.append(registry::segment(one->name)).append("\n");
  }
  if (text.size() <= kMaxRecipientBytes) return text;
  return fail(Code::OutOfRange, "the filters select too many nodes; use narrower filters or none");
}

}  // namespace

Result<Reply> fire_event(const Request& request, Draft& draft) {
  UserEvent event{request.argument, "", std::string(request.target.get("node")),
                  std::string(request.target.get("service")), std::string(request.target.get("tag"))};
  if (!event.tag_filter.empty() && event.service_filter.empty()) {
    return fail(Code::Refused, "Cannot provide tag filter without service filter");
  }
  const size_t filters = event.node_filter.size() + event.service_filter.size() + event.tag_filter.size();
  if (event.name.size() + request.body.size() + filters > kMaxEventBytes) {
    return fail(Code::Refused, fmt::format("user event exceeds configured limit of {} bytes", kMaxEventBytes));
  }
  event.payload = absl::Base64Escape(request.body);
  event.number = draft.rng().next();
  const std::string recipients = TRY(recipients_of(event, draft.view().catalog()));
  // The draft reads no event, so concurrent events do not conflict. The next event deletes their surplus.
  const auto stored = stored_events(draft.view());
  for (size_t i = kMaxEvents - 1; i < std::min(stored.size(), 8 * kMaxEvents); ++i) draft.erase(stored[i]->first);
  draft.put(fmt::format("{}{:016x}", kEvents, event.number), encode_event(event, recipients));
  Reply reply{.rows = 1, .after_write = true};
  reply.row = [event, revision = draft.revision()](size_t) mutable -> Result<std::string> {
    event.revision = *revision;
    return event_json(event);
  };
  return reply;
}

Result<Reply> list_events(const Request& request, const View& view) {
  std::vector<UserEvent> events = events_for(request, view, kMaxEvents);
  std::ranges::reverse(events);
  return list_reply(std::move(events), request.target.get("filter"), event_json);
}

Scope events_scope(const Request& /*request*/, const View& /*view*/) { return scope_of(topic_of(kEvents)); }

store::Revision events_index(const Request& request, const View& view) {
  const std::vector<UserEvent> newest = events_for(request, view, 1);
  return store::Revision(newest.empty() ? 1 : newest.front().revision);
}

}  // namespace witan::api::consul
