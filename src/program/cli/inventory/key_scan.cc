#include "program/cli/inventory/key_scan.h"

#include <cstdint>
#include <memory>
#include <utility>

#include "client/connection/pager.h"
#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/base/coding.h"
#include "program/cli/cluster/progress.h"

namespace witan::cli {
namespace {

client::RangeRequest request_for_prefix(const std::string& prefix) {
  // etcd's API has no empty key, and takes "\0" as the first key.
  return {.key = prefix.empty() ? std::string(1, '\0') : prefix, .range_end = client::prefix_end(prefix)};
}

Result<> scan_pages(const Client& client, const client::RangeRequest& range,
                    const std::function<void(const client::RangeResponse&)>& visit) {
  const std::shared_ptr<library::Engine>& engine = library::Access::engine(client);
  const library::OnLoop<client::Pager> pager(engine, [range](client::Api& api) {
    return std::make_unique<client::Pager>(api, range, client::Pager::Revisions::Latest);
  });
  const auto read_page = [&](client::Api&, library::Done<client::RangeResponse> done) {
    pager.object().read_page(engine->timeout(), std::move(done));
  };
  for (bool more = true; more;) {
    const client::RangeResponse page = TRY(engine->wait<client::RangeResponse>(read_page));
    visit(page);
    more = page.more;
  }
  return {};
}

}  // namespace

Result<> scan_range(const Client& client, const client::RangeRequest& range, const VisitKey& visit) {
  return scan_pages(client, range, [&](const client::RangeResponse& page) {
    for (const client::KeyValue& key : page.kvs) visit(key);
  });
}

Result<> scan_prefix(const Client& client, const std::string& prefix, const VisitKey& visit) {
  return scan_range(client, request_for_prefix(prefix), visit);
}

Result<> scan_with_times(const Client& client, const std::string& prefix,
                         const std::function<void(const client::KeyValue&, KeyTimes)>& visit) {
  client::RangeRequest range = request_for_prefix(prefix);
  range.with_times = true;
  return scan_pages(client, range, [&](const client::RangeResponse& page) {
    ByteReader times(page.times);
    const auto next_time = [&times] {
      constexpr uint64_t kLatest_ms = uint64_t{1} << 48;
      const uint64_t ms = times.varint();
      return WallTime{ms < kLatest_ms ? static_cast<int64_t>(ms) : 0};
    };
    const WallTime now = next_time();
    for (const client::KeyValue& key : page.kvs) visit(key, {.now = now, .written = next_time()});
  });
}

Result<> scan_names(const Client& client, const std::string& prefix, const VisitKey& visit) {
  constexpr uint64_t kQuietKeys = 500'000;  // take about a second
  client::RangeRequest range = request_for_prefix(prefix);
  range.keys_only = true;
  Progress progress;
  uint64_t visited = 0;
  return scan_pages(client, range, [&](const client::RangeResponse& page) {
    const uint64_t total = visited + page.count;  // a page counts the keys from its first key on
    for (const client::KeyValue& key : page.kvs) visit(key);
    visited += page.kvs.size();
    if (total > kQuietKeys) progress.show("reading the names of the keys", visited, total);
  });
}

}  // namespace witan::cli
