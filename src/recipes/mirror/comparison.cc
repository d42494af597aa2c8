#include "recipes/mirror/comparison.h"

#include <optional>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "services/inventory/recipe_keys.h"

namespace witan::mirror {
namespace {

// A page of large values may exceed its time on a slow link. After this many losses, the pager requests a single key.
constexpr int kMostLostPages = 3;

client::Pager pager_of(client::Api& api, const std::string& prefix, client::Revision revision) {
  client::RangeRequest range = range_of(prefix);
  range.revision = revision;
  return {api, std::move(range), revision == 0 ? client::Pager::Revisions::Latest : client::Pager::Revisions::One};
}

// Removes and returns the first of `keys` if it is `key`.
std::optional<client::KeyValue> take_key(std::deque<client::KeyValue>& keys, const std::string& key) {
  if (keys.empty() || keys.front().key != key) return std::nullopt;
  client::KeyValue first = std::move(keys.front());
  keys.pop_front();
  return first;
}

}  // namespace

// The key of a report ends with its lease, which tells that report from the copy of a report in the source.
bool is_local_report(const std::string& key, client::LeaseId lease) {
  return key.contains(inventory::configuration::kReports) && lease != 0 &&
         key.ends_with(fmt::format("-{:x}", static_cast<uint64_t>(lease)));
}

Comparison::Comparison(const Clusters& clusters, Revisions revisions, std::optional<client::LeaseId> lease)
    : prefixes_(clusters.prefixes), lease_(lease),
      source_{.name = "source",
              .prefix_size = prefixes_.source.size(),
              .pager = pager_of(clusters.source, prefixes_.source, revisions.source)},
      destination_{.name = "destination",
                   .prefix_size = prefixes_.destination.size(),
                   .pager = pager_of(clusters.destination, prefixes_.destination, revisions.destination)},
      pause_(clusters.loop()) {
  CHECK(revisions.source > 0);
}

void Comparison::step(Done done) {
  Side& side = source_.needs_page() ? source_ : destination_;
  CHECK(side.needs_page(), "merge() leaves a side without keys");
  side.pager.read_page(
      kRequestTimeout, [this, &side, done = std::move(done)](Result<client::RangeResponse> page) mutable {
        if (!page && page.error().code == Code::Unknown && lost_pages_ < kMostLostPages) {
          ++lost_pages_;
          return step(std::move(done));
        }
        if (!page && is_above_rate(page.error()) && rate_refusals_ < kMostRateRefusals) {
          ++rate_refusals_;
          return pause_.start(kRefusalPause, [this, done = std::move(done)]() mutable { step(std::move(done)); });
        }
        if (!page) return done(described(side.name, page.error()));
        lost_pages_ = rate_refusals_ = 0;
        for (client::KeyValue& kv : page->kvs) {
          kv.key.erase(0, side.prefix_size);
          side.keys.push_back(std::move(kv));
        }
        done(merge());
      });
}

std::vector<Difference> Comparison::merge() {
  std::vector<Difference> differences;
  while (!finished() && !source_.needs_page() && !destination_.needs_page()) {
    std::optional<Difference> difference = compare_lowest_key();
    if (difference) differences.push_back(*std::move(difference));
  }
  return differences;
}

std::optional<Difference> Comparison::compare_lowest_key() {
  const bool source_is_lower =
      destination_.has_ended() || (!source_.has_ended() && source_.keys.front().key < destination_.keys.front().key);
  const std::string suffix = (source_is_lower ? source_ : destination_).keys.front().key;
  std::optional<client::KeyValue> original = take_key(source_.keys, suffix);
  const std::optional<client::KeyValue> copy = take_key(destination_.keys, suffix);

  std::optional<std::string> key = prefixes_.copy_of(prefixes_.source + suffix);
  if (!key || (!original && is_local_report(*key, copy->lease))) return std::nullopt;
  const size_t replaced_bytes = copy ? copy->value.size() : 0;
  if (!original) return Difference{Difference::Kind::Extra, {.key = *std::move(key)}, replaced_bytes};
  if (copy && copy->value == original->value && has_right_lease(*copy, original->lease != 0)) return std::nullopt;
  return Difference{
      .kind = copy ? Difference::Kind::Different : Difference::Kind::Missing,
      .repair = {.key = *std::move(key), .value = std::move(original->value), .source_lease = original->lease},
      .replaced_bytes = replaced_bytes};
}

bool Comparison::has_right_lease(const client::KeyValue& copy, bool original_is_leased) const {
  if (!original_is_leased) return copy.lease == 0;
  return !lease_ || (copy.lease != 0 && copy.lease == *lease_);
}

}  // namespace witan::mirror
