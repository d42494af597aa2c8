#include "services/watches/watch_query.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "foundation/os/pause.h"
#include "foundation/wire/json.h"

namespace witan::watches {
namespace {

constexpr Duration kWatchWait = seconds(300);

// Also limits the rate of requests to a server that does not block.
constexpr Duration kPauseWithoutNews = milliseconds(100);
constexpr Duration kPauseAfterFailure = milliseconds(500);
// Single failures are normal while an agent starts or stops.
constexpr size_t kFailuresOfOutage = 3;
// About a minute. The report is repeated, because the cause can change.
constexpr size_t kFailuresOfReport = 120;

// Handlers get the entry as Go's client encodes it, which differs from the answer in the field Session.
std::string watched_entry(const wire::Json& in) {
  wire::JsonWriter out;
  out.open('{').field("Key", in["Key"].text());
  for (const char* name : {"CreateIndex", "ModifyIndex", "LockIndex", "Flags"}) {
    out.field(name, in[name].number<uint64_t>());
  }
  out.key("Value").raw(in["Value"] ? in["Value"].encoded() : "null");
  return out.field("Session", in["Session"].text()).close('}').take();
}

std::string watched_entries(const std::vector<wire::Json>& entries, bool single) {
  if (entries.empty()) return "null";
  if (single) return watched_entry(entries.front());
  wire::JsonWriter out;
  out.open('[');
  for (const wire::Json& entry : entries) out.raw(watched_entry(entry));
  return out.close(']').take();
}

// Returns the events after the event `last`, and updates `last`.
std::string events_after(const std::vector<wire::Json>& events, std::string& last) {
  const auto known = std::ranges::find_if(events, [&](const wire::Json& one) { return one["ID"].text() == last; });
  wire::JsonWriter out;
  out.open('[');
  for (auto it = known == events.end() ? events.begin() : known + 1; it != events.end(); ++it) out.raw(it->encoded());
  if (!events.empty()) last = events.back()["ID"].text();
  return out.close(']').take();
}

}  // namespace

Result<std::optional<WatchUpdate>> WatchQuery::next(const http::ConsulClient& client) {
  http::ConsulUrl url(watch_.path);
  for (const auto& [name, value] : watch_.parameters) url.with(name, value);
  url.blocking(index_, kWatchWait);
  const Result<http::ConsulAnswer> answer = client.call("GET", url);
  if (answer) return take(*answer);
  index_ = 0;  // another process with other indexes may answer next
  return answer.error();
}

Result<std::optional<WatchUpdate>> WatchQuery::take(const http::ConsulAnswer& answer) {
  const wire::JsonDocument document(answer.body);
  const bool events = watch_.type == "event";
  std::string json;
  if (events) {
    json = events_after(document.root().items(), last_event_);
  } else if (watch_.path.starts_with("kv/")) {
    json = watched_entries(document.root().items(), watch_.type == "key");
  } else {
    json = document.root() ? document.root().encoded() : "null";
  }
  TRY(document.check());
  index_ = std::max<uint64_t>(answer.index, 1);
  if (last_ && json == (events ? "[]" : *last_)) return std::optional<WatchUpdate>();
  last_ = json;
  return std::optional(WatchUpdate{index_, std::move(json)});
}

void follow_watch(const Watch& watch, const http::ConsulClient& client, Function<bool(WatchUpdate)> on_update,
                  Function<void(const Error&)> on_outage, Task on_answer) {
  WatchQuery query(watch);
  size_t failures = 0;  // in a row
  while (!client.stop.stop_requested()) {
    Result<std::optional<WatchUpdate>> update = without_exception([&] { return query.next(client); });
    if (client.stop.stop_requested()) return;
    failures = update ? 0 : failures + 1;
    if (failures % kFailuresOfReport == kFailuresOfOutage) on_outage(update.error());
    if (update && on_answer) on_answer();
    if (!update || !update->has_value()) {
      os::pause_for(update ? kPauseWithoutNews : kPauseAfterFailure, client.stop);
    } else if (!on_update(std::move(**update))) {
      return;
    }
  }
}

}  // namespace witan::watches
