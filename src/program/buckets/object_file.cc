#include "program/buckets/object_file.h"

#include <cstdint>
#include <memory>
#include <optional>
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
constexpr uint64_t kLaterRange = 8 << 20;

class ObjectFile final : public env::File {
 public:
  ObjectFile(Bucket& bucket, std::string key) : bucket_(bucket), key_(std::move(key)) {}

  Result<> load(uint64_t offset, uint64_t length) {
    Response range =
        TRY(bucket_.call({"GET", key_, {}, {{"range", fmt::format("bytes={}-{}", offset, offset + length - 1)}}}));
    const std::string place = range.header("content-range");  // "bytes FIRST-LAST/SIZE"
    const bool is_whole = range.status == 200;
    const uint64_t size =
        is_whole ? range.body.size() : whole_text_as<uint64_t>(place.substr(place.find('/') + 1)).value_or(0);
    const bool is_asked =
        !range.body.empty() && place == fmt::format("bytes {}-{}/{}", offset, offset + range.body.size() - 1, size);
    if (!is_whole && !is_asked) return refusal("the store has sent another range");
    if (version_ && (*version_ != range.header("etag") || size != size_))
      return refusal("it was replaced while it was read: try again");
    version_ = range.header("etag");
    size_ = size;
    loaded_from_ = is_whole ? 0 : offset;
    loaded_ = std::move(range.body);
    return {};
  }

  Result<size_t> read_at(uint64_t offset, std::span<char> out) override {
    size_t done = 0;
    for (uint64_t next = offset; done < out.size() && next < size_; next = offset + done) {
      if (next < loaded_from_ || next - loaded_from_ >= loaded_.size()) TRY(load(next, kLaterRange));
      done += loaded_.copy(out.data() + done, out.size() - done, next - loaded_from_);
    }
    return done;
  }
  Result<uint64_t> size() override { return size_; }
  Result<> sync() override { return {}; }
  Result<> write_at(uint64_t /*offset*/, std::span<const std::string_view> /*pieces*/) override {
    return refusal("it is read-only");
  }
  Result<> allocate(uint64_t /*size*/) override { return refusal("it is read-only"); }
  Result<> truncate(uint64_t /*size*/) override { return refusal("it is read-only"); }

 private:
  Error refusal(std::string_view why) const {
    return {Code::Refused, fmt::format("{}: {}", bucket_.url_of(key_), why)};
  }

  Bucket& bucket_;
  const std::string key_;
  std::optional<std::string> version_;  // none before the first range
  uint64_t size_ = 0;
  uint64_t loaded_from_ = 0;
  std::string loaded_;
};

}  // namespace

Result<std::unique_ptr<env::File>> open_object(Bucket& bucket, const std::string& key) {
  auto file = std::make_unique<ObjectFile>(bucket, key);
  const Result<> loaded = file->load(0, kFirstRange);
  if (!loaded && loaded.error().code != Code::OutOfRange) return loaded.error();  // an empty object has no range
  return file;
}

}  // namespace witan::buckets
