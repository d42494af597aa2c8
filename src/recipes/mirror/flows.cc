#include "recipes/mirror/flows.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"
#include "recipes/mirror/checkpoint.h"

namespace witan::mirror {
namespace {

// Returns the oldest record whose key begins with `prefix`; null if there is none.
const client::KeyValue* oldest_record(const std::vector<client::KeyValue>& records, const std::string& prefix) {
  const client::KeyValue* oldest = nullptr;
  auto record = std::ranges::lower_bound(records, prefix, {}, &client::KeyValue::key);
  for (; record != records.end() && record->key.starts_with(prefix); ++record) {
    if (oldest == nullptr || record->create_revision < oldest->create_revision) oldest = &*record;
  }
  return oldest;
}

const client::KeyValue* record_at(const std::vector<client::KeyValue>& records, const std::string& key) {
  const auto record = std::ranges::lower_bound(records, key, {}, &client::KeyValue::key);
  return record != records.end() && record->key == key ? &*record : nullptr;
}

// Returns the flows of the mirror that leads the copy. Returns none if no mirror leads, or if the copy is promoted.
Flows flows_of_copy(const std::string& copy, const std::vector<client::KeyValue>& records) {
  const client::KeyValue* const leader = oldest_record(records, election_name(copy) + '/');
  if (leader == nullptr || leader->key == fence_key(copy)) return {};
  // Flows that are older than the leadership are those of a mirror that has resigned.
  const client::KeyValue* const published = record_at(records, flows_key(copy));
  if (published != nullptr && published->lease == leader->lease && published->mod_revision > leader->create_revision) {
    return decode_flows(published->value).value_or(Flows());
  }
  // The leading mirror has published no flows, so its checkpoint stands for its only flow.
  const client::KeyValue* const stored = record_at(records, checkpoint_key(copy));
  if (stored == nullptr) return {};
  const Result<Checkpoint> checkpoint = decode_checkpoint(stored->value);
  if (!checkpoint) return {};
  return {Flow{.cluster = checkpoint->cluster,
               .prefixes = {checkpoint->prefix, copy},
               .pending = stored->mod_revision < leader->create_revision}};
}

}  // namespace

Flows flows_into(const std::string& prefix, const std::vector<client::KeyValue>& records) {
  Flows flows;
  for (const std::string& copy : copies_in(records)) {
    if (!Prefixes{copy, prefix}.overlap()) continue;
    for (Flow& flow : flows_of_copy(copy, records)) {
      if (Prefixes{flow.prefixes.destination, prefix}.overlap()) flows.push_back(std::move(flow));
    }
  }
  return flows;
}

Flow extended(Flow flow, const Prefixes& next) {
  const std::string arrival = std::exchange(flow.prefixes.destination, next.destination);
  if (arrival.starts_with(next.source)) {
    flow.prefixes.destination += arrival.substr(next.source.size());
  } else {
    CHECK(next.source.starts_with(arrival));
    flow.prefixes.source += next.source.substr(arrival.size());
  }
  return flow;
}

std::string encode(const Flows& flows) {
  wire::JsonWriter out;
  out.open('[');
  for (const Flow& flow : flows) {
    out.open('{').field("mirror", flow.mirror).field("cluster", flow.cluster);
    out.field("from", wire::url_encode(flow.prefixes.source, "/"));
    out.field("to", wire::url_encode(flow.prefixes.destination, "/")).optional("pending", flow.pending).close('}');
  }
  return out.close(']').take();
}

Result<Flows> decode_flows(std::string_view value) {
  const wire::JsonDocument document(value);
  Flows flows;
  for (const wire::Json& in : document.root().items()) {
    const std::optional<std::string> from = wire::url_decode(in["from"].text());
    const std::optional<std::string> to = wire::url_decode(in["to"].text());
    if (!from || !to) return fail(Code::Corrupt, "the prefix of a flow is unreadable");
    flows.push_back({.mirror = in["mirror"].number<uint64_t>(),
                     .cluster = in["cluster"].number<uint64_t>(),
                     .prefixes = {*from, *to},
                     .pending = in["pending"].flag()});
  }
  if (!document.check()) return fail(Code::Corrupt, "the flows are unreadable");
  return flows;
}

}  // namespace witan::mirror
