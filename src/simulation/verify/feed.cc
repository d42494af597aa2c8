#include "simulation/verify/feed.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::verify {
namespace {

// The changes of the range above `from` and up to `to`, as a watch reports them.
std::vector<WatchEvent> expected_events(const Truth& truth, const Feed& feed, int64_t from, int64_t to) {
  std::vector<WatchEvent> events;
  for (int64_t revision = std::max<int64_t>(from + 1, 2); revision <= to; ++revision) {
    for (const Change& change : truth.changes(revision)) {
      if (!in_range(change.key, feed.begin, feed.end)) continue;
      WatchEvent event{.deleted = !change.after, .key = change.key, .now = {}, .previous = {}};
      event.now = change.after.value_or(Version{.value = {}, .mod_revision = revision});
      events.push_back(std::move(event));
    }
  }
  return events;
}

bool same_event(const WatchEvent& a, const WatchEvent& b) {
  return a.deleted == b.deleted && a.key == b.key &&
         (a.deleted ? a.now.mod_revision == b.now.mod_revision : a.now == b.now);
}

std::string text_of_event(const WatchEvent& event) {
  if (event.deleted) return fmt::format("{} deleted at {}", printable(event.key), event.now.mod_revision);
  return fmt::format("{} = {}", printable(event.key), describe(event.now));
}

std::string event_text_at(const std::vector<WatchEvent>& events, size_t index) {
  return index < events.size() ? text_of_event(events[index]) : "nothing more";
}

}  // namespace

std::vector<Violation> check_feed(const Truth& truth, const Feed& feed) {
  Findings findings;
  int64_t last = feed.start;
  for (const FeedBatch& batch : feed.batches) {
    if (batch.revision <= last || !truth.has(batch.revision)) {
      findings.add("progress", fmt::format("{} delivered revision {} after {}, the latest is {}", feed.name,
                                           batch.revision, last, truth.revision()));
      return findings.take();
    }
    const std::vector<WatchEvent> expected = expected_events(truth, feed, last, batch.revision);
    if (!std::ranges::equal(expected, batch.events, same_event)) {
      const auto difference = std::ranges::mismatch(expected, batch.events, same_event);
      const auto at = static_cast<size_t>(difference.in1 - expected.begin());
      findings.add(
          "delivered",
          fmt::format("{} did not deliver the changes above revision {} up to {}", feed.name, last, batch.revision),
          {fmt::format("expected {}", event_text_at(expected, at)),
           fmt::format("received {}", event_text_at(batch.events, at))});
    }
    last = batch.revision;
  }
  return findings.take();
}

std::vector<Violation> check_snapshots(const Truth& truth, const CacheHistory& cache) {
  Findings findings;
  const auto same_entry = [](const KeyVersion& a, const KeyVersion& b) {
    return a.key == b.key && a.version.value == b.version.value &&
           a.version.create_revision == b.version.create_revision && a.version.mod_revision == b.version.mod_revision &&
           a.version.version == b.version.version;
  };
  int64_t last = 0;
  for (const CacheState& state : cache.states) {
    if (state.revision < last) {
      findings.add("backwards", fmt::format("{} showed revision {} after {}", cache.name, state.revision, last));
    }
    last = state.revision;
    const bool exists = truth.has(state.revision);
    const auto expected = exists ? truth.range(cache.begin, cache.end, state.revision) : std::vector<KeyVersion>();
    if (exists && std::ranges::equal(expected, state.entries, same_entry)) continue;
    findings.add("snapshot",
                 fmt::format("{} showed {} keys as those of revision {}, which {}", cache.name, state.entries.size(),
                             state.revision,
                             exists ? fmt::format("has {}, or other values", expected.size()) : "does not exist"));
  }
  return findings.take();
}

}  // namespace witan::verify
