#include "client/connection/pager.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "foundation/base/check.h"
#include "foundation/base/json.h"

namespace witan::client {
namespace {

constexpr int64_t kWantedPageBytes = int64_t{1} << 20;  // a quarter of gRPC's default limit
constexpr int64_t kFirstPageKeys = 64;                  // below 100 MiB even with etcd's largest values
// Pages grow in steps, because the next values may be larger. They shrink faster, so that few requests fail.
constexpr int64_t kPageGrowth = 4;
constexpr int64_t kPageShrinkage = 16;
constexpr Duration kPageTimeout = seconds(5);

}  // namespace

PageSize::PageSize(int64_t most_keys) : most_keys_(most_keys), keys_(std::min(kFirstPageKeys, most_keys)) {
  CHECK(most_keys > 0);
}

void PageSize::on_page(int64_t keys, size_t bytes) {
  const int64_t highest = std::min(keys_ * kPageGrowth, most_keys_);
  const int64_t fitting = bytes == 0 ? highest : kWantedPageBytes * keys / static_cast<int64_t>(bytes);
  keys_ = std::clamp<int64_t>(fitting, 1, highest);
}

// Unknown includes a response that took too long.
void PageSize::on_error(const Error& error) {
  if (error.code != Code::Exhausted && error.code != Code::Unknown) return;
  keys_ = std::max<int64_t>(keys_ / kPageShrinkage, 1);
}

Pager::Pager(Api& api, RangeRequest range, Revisions revisions)
    : api_(api), revisions_(revisions), next_(std::move(range)),
      size_(next_.limit != 0 ? next_.limit : PageSize::kMostKeys), pause_(api.loop()) {}

void Pager::read_page(Duration timeout, Api::Done<RangeResponse> done) {
  CHECK(!finished_);
  next_.limit = size_.keys();
  const Instant deadline = api_.loop().now() + timeout;
  api_.range(next_, timeout, guard_.wrap([this, deadline, done = std::move(done)](Result<RangeResponse> page) mutable {
    if (!page) return on_error(std::move(page).error(), deadline, std::move(done));
    done(accept(*std::move(page)));
  }));
}

Result<RangeResponse> Pager::accept(RangeResponse page) {
  if (page.more && page.kvs.empty()) return fail(Code::Corrupt, "the server left out all keys of a range");
  if (cluster_ != 0 && page.header.cluster_id != cluster_) {
    return fail(Code::OutOfRange, "the cluster was replaced while its keys were read");
  }
  cluster_ = page.header.cluster_id;
  if (revisions_ == Revisions::One && next_.revision == 0) next_.revision = page.header.revision;
  finished_ = !page.more;
  if (page.more) next_.key = page.kvs.back().key + '\0';

  size_t bytes = 0;
  for (const KeyValue& kv : page.kvs) bytes += kv.key.size() + kv.value.size();
  const auto keys = static_cast<int64_t>(page.kvs.size());
  keys_ += keys;
  size_.on_page(keys, bytes);
  return page;
}

void Pager::on_error(Error error, Instant deadline, Api::Done<RangeResponse> done) {
  size_.on_error(error);
  if (error.code != Code::Exhausted) return done(std::move(error));
  const Duration rest = deadline - api_.loop().now();
  if (next_.limit > 1 && rest > Duration::zero()) return read_page(rest, std::move(done));
  // The limit of gRPC is fixed. The other limits depend on the load, so their errors pass.
  if (next_.limit == 1 && error_kind(error) == ErrorKind::MessageTooLarge) {
    return done(fail(Code::Invalid, fmt::format("the first key from {} on does not fit into a response ({}); delete "
                                                "the key, or raise the limit of the server or proxy",
                                                json_string(next_.key), error.message)));
  }
  done(std::move(error));
}

void Pager::read_rest(Api::Done<RangeResponse> on_page) {
  read_page(kPageTimeout, [this, on_page = std::move(on_page)](Result<RangeResponse> page) mutable {
    if (!page && is_passing(page.error())) {
      return pause_.start(api_.pause(backoff_),
                          [this, on_page = std::move(on_page)]() mutable { read_rest(std::move(on_page)); });
    }
    backoff_.reset();
    const bool continues = page && page->more;
    const auto alive = guard_.watch();
    on_page(std::move(page));
    if (continues && !alive.expired()) read_rest(std::move(on_page));
  });
}

}  // namespace witan::client
