#include "client/connection/held_keys.h"

namespace witan::client {

void HeldKeys::add(std::string key, Revision created, Function<void()> on_lost) {
  keys_.insert_or_assign({std::move(key), created}, Held{.since = api_.loop().now(), .on_lost = std::move(on_lost)});
}

void HeldKeys::audit(Duration timeout) {
  constexpr size_t kKeysOfRead = 128;  // the limit of servers for the operations of a transaction
  const Instant now = api_.loop().now();
  std::vector<Name> names;
  for (const auto& [name, held] : keys_) {
    if (now - held.since >= youth_) names.push_back(name);
    if (names.size() == kKeysOfRead) read(std::exchange(names, {}), timeout);
  }
  if (!names.empty()) read(std::move(names), timeout);
}

void HeldKeys::read(std::vector<Name> names, Duration timeout) {
  TxnRequest request;
  for (const auto& [key, created] : names) {
    request.compare.push_back(Compare::create_revision(key, CompareResult::Equal, created));
    request.failure.push_back({RangeRequest{.key = key, .keys_only = true}});
  }
  api_.txn(request, timeout, guard_.wrap([this, names = std::move(names)](const Result<TxnResponse>& response) {
    if (response && !response->succeeded) on_read(names, *response);
  }));
}

void HeldKeys::on_read(const std::vector<Name>& names, const TxnResponse& response) {
  for (size_t i = 0; i < names.size(); ++i) {
    const RangeResponse* range = response.range(i);
    if (range == nullptr || (!range->kvs.empty() && range->kvs.front().create_revision == names[i].second)) continue;
    if (auto lost = keys_.extract(names[i]); !lost.empty()) lost.mapped().on_lost();
  }
}

}  // namespace witan::client
