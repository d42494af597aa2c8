#include "mirror/comparison.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace witan::mirror {
namespace {

constexpr int64_t kMostKeysInPage = 2048;
constexpr size_t kWantedPageBytes = size_t{2} << 20;

size_t page_bytes(const client::RangeResponse& page) {
  size_t bytes = 0;
  for (const client::KeyValue& one : page.kvs) bytes += one.key.size() + one.value.size();
  return bytes;
}

}  // namespace

client::RangeRequest range_of(const std::string& prefix, const std::string& from) {
  const std::string key = prefix + from;
  return {.key = key.empty() ? std::string(1, '\0') : key, .range_end = client::prefix_end(prefix)};
}

void Comparison::step(Changes& changes, Function<void(Result<>)> done) {
  client::RangeRequest request = range_of(prefixes_.source, next_);
  request.limit = limit_;
  request.revision = revision_;
  // A page of unexpectedly large values may exceed the limit of an answer, or its time.
  auto finish = guard_.wrap([this, &changes, done = std::move(done)](Result<> result) mutable {
    const bool is_too_large =
        !result && (result.error().code == Code::Exhausted || result.error().code == Code::Unknown);
    if (!is_too_large || limit_ == 1) return done(std::move(result));
    limit_ = std::max<int64_t>(limit_ / 16, 1);
    step(changes, std::move(done));
  });
  source_.range(request, kRequestTimeout,
                guard_.wrap([this, &changes, finish = std::move(finish)](auto source) mutable {
                  if (!source) return finish(Result<>(source.error()));
                  client::RangeRequest copies = range_of(prefixes_.destination, next_);
                  copies.limit = limit_;
                  destination_.range(copies, kRequestTimeout,
                                     guard_.wrap([this, &changes, source = std::move(*source),
                                                  finish = std::move(finish)](auto destination) mutable {
                                       if (!destination) return finish(Result<>(destination.error()));
                                       merge(std::move(source), std::move(*destination), changes);
                                       finish(Result<>());
                                     }));
                }));
}

// Both pages are complete up to the lower one of their last keys.
void Comparison::merge(client::RangeResponse source, client::RangeResponse destination, Changes& changes) {
  const size_t bytes = std::max(page_bytes(source), page_bytes(destination));
  limit_ = std::clamp<int64_t>(bytes < kWantedPageBytes ? limit_ * 2 : limit_ / 2, 1, kMostKeysInPage);
  std::optional<std::string> last;
  std::map<std::string, std::pair<client::KeyValue*, client::KeyValue*>> pairs;  // by suffix
  for (client::RangeResponse* const page : {&source, &destination}) {
    const size_t length = (page == &source ? prefixes_.source : prefixes_.destination).size();
    for (client::KeyValue& one : page->kvs) {
      auto& pair = pairs[one.key.substr(length)];
      (page == &source ? pair.first : pair.second) = &one;
    }
    if (!page->more || page->kvs.empty()) continue;
    const std::string suffix = page->kvs.back().key.substr(length);
    last = std::min(last.value_or(suffix), suffix);
  }
  for (auto& [suffix, pair] : pairs) {
    if (last && suffix > *last) break;
    const auto [original, copy] = pair;
    keys_ += original != nullptr ? 1 : 0;
    std::optional<std::string> key = prefixes_.copy_of(prefixes_.source + suffix);
    if (!key || (original != nullptr && copy != nullptr && original->value == copy->value && copy->lease == 0))
      continue;
    changes.add({std::move(*key), original != nullptr ? std::optional(std::move(original->value)) : std::nullopt});
  }
  finished_ = !last;
  if (last) next_ = *last + '\0';
}

}  // namespace witan::mirror
