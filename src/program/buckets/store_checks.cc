#include "program/buckets/store_checks.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "program/buckets/object_file.h"

namespace witan::buckets {
namespace {

// Repeats `check` while its result is false or NotFound. `fault` completes the sentence "the store ...".
Result<> expect_soon(Bucket& bucket, const std::string& key, std::string_view fault,
                     const std::function<Result<bool>()>& check) {
  constexpr Duration kLongestLag = seconds(5);
  const Instant end = bucket.transport().now() + kLongestLag;
  while (true) {
    const Result<bool> holds = check();
    if (!holds && holds.error().code != Code::NotFound) return holds.error();
    if (holds && *holds) return {};
    if (bucket.transport().now() >= end) break;
    bucket.transport().pause(seconds(1));
  }
  return fail(Code::Refused, fmt::format("{}: the store {}: check AWS_ENDPOINT_URL and any proxy or cache on the way",
                                         bucket.url_of(key), fault));
}

// Returns the text of the object as soon as that text differs from `old`.
Result<std::string> read_new_text(Bucket& bucket, const std::string& key, const std::string& old) {
  std::string text;
  const auto has_changed = [&]() -> Result<bool> {
    text = TRY(bucket.call({"GET", key})).body;
    return !text.empty() && text != old;
  };
  TRY(expect_soon(bucket, key, "does not return the last write", has_changed));
  return text;
}

Result<bool> is_listed(Bucket& bucket, const std::string& key) {
  const size_t name_at = key.rfind('/') + 1;
  const std::vector<std::string> names = TRY(bucket.list(key.substr(0, name_at)));
  return std::ranges::binary_search(names, key.substr(name_at));
}

Result<bool> equals_file(Bucket& bucket, const std::string& key, env::File& original) {
  constexpr uint64_t kStep = 1 << 20;
  const auto object = TRY(open_object(bucket, key));
  const uint64_t size = TRY(original.size());
  const uint64_t stored_size = TRY(object->size());
  if (stored_size != size) return false;
  for (uint64_t offset = 0; offset < size; offset += kStep) {
    const uint64_t length = std::min(kStep, size - offset);
    const std::string stored = TRY(env::read_up_to(*object, offset, length));
    const std::string written = TRY(env::read_up_to(original, offset, length));
    if (stored != written) return false;
  }
  return true;
}

}  // namespace

Result<> prove_store(Bucket& bucket, Claim& claim, const std::function<void(const std::string&)>& report) {
  const std::string first = TRY(read_new_text(bucket, claim.key(), ""));
  if (const Result<> renewed = claim.renew(); !renewed)
    return fail(renewed.error().code, "an archiver must be able to overwrite its lock: " + renewed.error().message);
  const std::string key = claim.key();
  const std::string text = TRY(read_new_text(bucket, key, first));
  TRY(expect_soon(bucket, key, "does not list this object", [&] { return is_listed(bucket, key); }));

  constexpr uint64_t kOffset = 1;
  constexpr uint64_t kLength = 8;
  ObjectRange range;
  const auto has_range = [&]() -> Result<bool> {
    range = TRY(read_range(bucket, key, kOffset, kLength));
    return range.object_size == text.size() && text.substr(range.offset).starts_with(range.bytes);
  };
  TRY(expect_soon(bucket, key, "returns wrong bytes for a range", has_range));
  if (range.offset != kOffset) report("warning: the store ignores ranges, so a backup above 16 MiB will fail");
  return {};
}

Result<> read_back(Bucket& bucket, const std::string& key, env::File& original) {
  return expect_soon(bucket, key, "does not return the uploaded bytes",
                     [&] { return equals_file(bucket, key, original); });
}

}  // namespace witan::buckets
