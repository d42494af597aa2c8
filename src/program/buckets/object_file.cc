#include "program/buckets/object_file.h"

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/text.h"

namespace witan::buckets {
namespace {

// Most files of entries fit into the first range, and a caller that needs only the size loads little.
constexpr uint64_t kFirstRange = 16 << 10;
constexpr uint64_t kSecondRange = 2 << 20;  // bounds the memory of a preloaded file
constexpr uint64_t kLaterRange = 8 << 20;

class ObjectFile final : public env::File {
 public:
  ObjectFile(Bucket& bucket, std::string key, ObjectRange first)
      : bucket_(bucket), key_(std::move(key)), first_(std::move(first)) {}

  Result<size_t> read_at(uint64_t offset, std::span<char> out) override {
    size_t done = 0;
    for (uint64_t next = offset; done < out.size() && next < first_.object_size; next = offset + done) {
      if (!first_.has(next) && !latest_.has(next)) TRY(load(next));
      const ObjectRange& range = first_.has(next) ? first_ : latest_;
      done += range.bytes.copy(out.data() + done, out.size() - done, next - range.offset);
    }
    return done;
  }
  Result<uint64_t> size() override { return first_.object_size; }
  Result<> sync() override { return {}; }
  Result<> write_at(uint64_t /*offset*/, std::span<const std::string_view> /*pieces*/) override {
    return refusal("it is read-only");
  }
  Result<> allocate(uint64_t /*size*/) override { return refusal("it is read-only"); }
  Result<> truncate(uint64_t /*size*/) override { return refusal("it is read-only"); }

 private:
  Result<> load(uint64_t offset) {
    ObjectRange range = TRY(read_range(bucket_, key_, offset, offset == kFirstRange ? kSecondRange : kLaterRange));
    if (range.etag != first_.etag || range.object_size != first_.object_size)
      return refusal("it was replaced while it was read: try again");
    latest_ = std::move(range);
    return {};
  }

  Error refusal(std::string_view why) const {
    return {Code::Refused, fmt::format("{}: {}", bucket_.url_of(key_), why)};
  }

  Bucket& bucket_;
  const std::string key_;
  const ObjectRange first_;
  ObjectRange latest_;
};

}  // namespace

// The status does not tell a range from a whole object, because `rclone serve s3` sends both with 200.
Result<ObjectRange> read_range(Bucket& bucket, const std::string& key, uint64_t offset, uint64_t length) {
  Response answer =
      TRY(bucket.call({"GET", key, {}, {{"range", fmt::format("bytes={}-{}", offset, offset + length - 1)}}}));
  const std::string place = answer.header("content-range");  // "bytes FIRST-LAST/SIZE"
  const std::string etag = answer.header("etag");
  const uint64_t sent = answer.body.size();
  const uint64_t size = whole_text_as<uint64_t>(place.substr(place.find('/') + 1)).value_or(0);
  const bool is_whole = answer.status == 200 && (place.empty() || size == sent);
  if (is_whole) return ObjectRange{0, std::move(answer.body), sent, etag};
  if (sent == 0 || place != fmt::format("bytes {}-{}/{}", offset, offset + sent - 1, size))
    return fail(Code::Refused, bucket.url_of(key) + ": the store has sent another range");
  return ObjectRange{offset, std::move(answer.body), size, etag};
}

Result<std::unique_ptr<env::File>> open_object(Bucket& bucket, const std::string& key) {
  Result<ObjectRange> first = read_range(bucket, key, 0, kFirstRange);
  if (!first && first.error().code != Code::OutOfRange) return first.error();  // an empty object has no range
  return std::make_unique<ObjectFile>(bucket, key, first ? std::move(*first) : ObjectRange());
}

Result<> preload_object(env::File& file) {
  TRY(env::read_up_to(file, kFirstRange, 1));
  return {};
}

}  // namespace witan::buckets
