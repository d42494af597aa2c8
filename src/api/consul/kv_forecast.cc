// /v1/kv-forecast: tells `witan consul kv import` before its first write whether the entries fit the quotas of their
// prefixes. Consul has no such route.
//
// An import may be larger than any request. So the client sends its entries in pages, and passes the growth that the
// response to one page reports on to the next request. Nothing is reserved.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "api/consul/routes.h"
#include "core/store/accounting.h"
#include "foundation/base/crc32c.h"
#include "foundation/base/text.h"

namespace witan::api::consul {
namespace {

// The growth of one prefix by the entries so far.
struct PrefixForecast {
  store::PrefixQuota quota;  // its usage includes `growth`
  store::QuotaGrowth growth{};

  void add(const store::QuotaGrowth& more) {
    growth = {growth.bytes + more.bytes, growth.keys + more.keys, growth.present + more.present,
              growth.written + more.written};
    quota.bytes += more.bytes;
    quota.keys += more.keys;
    quota.memory += more.written;
    quota.history += more.written - more.present;
  }
};

// A growth may be negative, so it is sent as text. The client could send any number, so the number is limited before it
// enters a sum.
int64_t moderate_number(const wire::Json& number) {
  constexpr int64_t kMost = int64_t{1} << 48;
  return std::clamp(whole_text_as<int64_t>(number.text()).value_or(0), -kMost, kMost);
}

// Judges the entries one by one, as the import writes them. So a later entry that shrinks makes no room for an earlier
// one. Keys and bytes are exact. The memory lacks the flags of entries and the directories of new folders.
Result<> add_forecast_entry(const wire::Json& entry, const Clearance& clearance, const View& view,
                            std::vector<PrefixForecast>& prefixes) {
  const std::string name = entry["Key"].text();
  // The result reveals the size and the checksum of the present value.
  for (const auth::Verb verb : {auth::Verb::Write, auth::Verb::Read})
    TRY(clearance.check({auth::Resource::Entry, verb, name, false, view.kv_root(), ""}, view));
  const std::string key = view.kv_root() + name;
  const uint32_t size = entry["Size"].number<uint32_t>();
  const auto found = view.keys().find(key);
  const Blob* const present = found == view.keys().end() ? nullptr : &found->second->value;
  const bool is_unchanged =
      present != nullptr && present->size() == size && crc32c(present->view()) == entry["Checksum"].number<uint32_t>();
  if (is_unchanged) return {};
  for (PrefixForecast& prefix : prefixes) {
    store::QuotaGrowth growth;
    prefix.quota.count_key(key, size, 1, growth);
    growth.written = growth.present;
    if (present == nullptr && prefix.quota.counts_memory_of(key)) growth.written += store::charge_of_creation(key);
    if (present != nullptr) prefix.quota.count_key(key, present->size(), -1, growth);
    const store::QuotaResource full = prefix.quota.exceeded_by(growth, store::QuotaRoom::Limit);
    if (full != store::QuotaResource::None)
      return fail(Code::Refused, "the quota of a prefix would be exceeded: " + prefix.quota.describe_full(full));
    prefix.add(growth);
  }
  return {};
}

Result<Reply> forecast_page(const std::string& body, const Clearance& clearance, const View& view,
                            std::vector<store::PrefixQuota> quotas) {
  constexpr size_t kMostEntries = 256;  // each entry is compared with up to PrefixQuota::kMaxQuotas prefixes
  const wire::JsonDocument document(body);
  const auto entries = document.root()["Entries"].items();
  if (entries.size() > kMostEntries) return fail(Code::Invalid, "a forecast has at most 256 entries");
  std::vector<PrefixForecast> prefixes;
  prefixes.reserve(quotas.size());
  for (store::PrefixQuota& quota : quotas) prefixes.push_back({std::move(quota)});
  for (const wire::Json earlier : document.root()["Growth"].items()) {
    const size_t index = earlier["Quota"].number<uint32_t>();
    if (index >= prefixes.size()) continue;  // a quota was removed meanwhile
    prefixes[index].add({moderate_number(earlier["Bytes"]), moderate_number(earlier["Keys"]),
                         moderate_number(earlier["Present"]), moderate_number(earlier["Written"])});
  }
  TRY(document.check());
  for (const wire::Json entry : entries) TRY(add_forecast_entry(entry, clearance, view, prefixes));
  TRY(document.check());
  wire::JsonWriter out;
  out.open('[');
  for (size_t index = 0; index < prefixes.size(); ++index) {
    const store::QuotaGrowth& sum = prefixes[index].growth;
    if (sum.bytes == 0 && sum.keys == 0 && sum.written == 0) continue;
    out.open('{')
        .field("Quota", index)
        .field("Bytes", std::to_string(sum.bytes))
        .field("Keys", std::to_string(sum.keys));
    out.field("Present", std::to_string(sum.present)).field("Written", std::to_string(sum.written)).close('}');
  }
  return json_reply(out.close(']').take());
}

}  // namespace

void forecast_entries(const Request& request, Context& context, Respond respond) {
  context.member->quotas(
      context.guard.wrap([&context, body = request.body, clearance = request.clearance,
                          respond = std::move(respond)](std::vector<store::PrefixQuota> quotas) mutable {
        respond(forecast_page(body, clearance, context.live.view(), std::move(quotas)));
      }));
}

}  // namespace witan::api::consul
