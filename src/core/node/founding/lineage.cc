#include "core/node/founding/lineage.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/wire/json.h"

namespace witan::node::founding {
namespace {

constexpr size_t kMostRecoveries = 64;  // bounds the identity and the reports; a cluster seldom has more than one

WallTime read_lineage_time(const wire::Json& json) {
  constexpr uint64_t kLatest = uint64_t{1} << 50;  // so that no difference of times overflows
  return {static_cast<int64_t>(std::min(json.number<uint64_t>(), kLatest))};
}

}  // namespace

Lineage complete_lineage(Lineage stored, bool has_skipped_revisions) {
  if (stored == Lineage() && has_skipped_revisions) stored.source = Lineage::kUnknownSource;
  return stored;
}

Lineage lineage_after_recovery(Lineage former, uint64_t former_id, WallTime now) {
  former.begun = std::max(now, former.begun);
  if (former.recovered_from.size() == kMostRecoveries) former.recovered_from.erase(former.recovered_from.begin());
  former.recovered_from.push_back(former_id);
  return former;
}

std::string encode_lineage(const Lineage& lineage) {
  wire::JsonWriter out;
  out.open('{').optional("begun", std::max<int64_t>(lineage.begun.ms, 0));
  out.optional("restored", std::max<int64_t>(lineage.restored.ms, 0)).optional("source", lineage.source);
  out.key("recovered_from").open('[');
  for (const uint64_t id : lineage.recovered_from) out.value(id);
  return out.close(']').close('}').take();
}

Result<Lineage> decode_lineage(std::string_view json) {
  const wire::JsonDocument document(json);
  const wire::Json root = document.root();
  Lineage lineage{read_lineage_time(root["begun"]), read_lineage_time(root["restored"]),
                  root["source"].number<uint64_t>()};
  for (const wire::Json& id : root["recovered_from"].items()) lineage.recovered_from.push_back(id.number<uint64_t>());
  TRY(document.check());
  if (lineage.recovered_from.size() > kMostRecoveries) return fail(Code::Invalid, "the lineage is too long");
  return lineage;
}

}  // namespace witan::node::founding
