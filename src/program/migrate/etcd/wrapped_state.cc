#include "program/migrate/etcd/wrapped_state.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "program/migrate/etcd/bolt_layout.h"
#include "program/migrate/etcd/bolt_writer.h"
#include "program/migrate/etcd/key_records.h"

namespace witan::migrate::etcd {

namespace {

constexpr std::string_view kStateBucket = "witan";
// The key of a piece is the offset of its end in the state. Each piece fills a leaf of 64 KiB.
constexpr size_t kPieceKeyBytes = 8;
constexpr size_t kStatePieceBytes = (size_t{64} << 10) - kPageHeader - kElement - kPieceKeyBytes;

constexpr size_t kPlaceholderBytes = 17 + 10;  // a revision key, and a message with a key of 8 bytes
constexpr uint64_t kPlaceholdersAtOnce = 4096;

// No id and no message, so etcd and its tools stop at this text instead of serving the placeholders.
constexpr std::string_view kRefusal = "witan restore reads this backup, and witan export etcd converts it for etcd";

// Receives the pages of a BoltWriter, which writes them in order, and at last the head.
class PageStream final : public env::File {
 public:
  explicit PageStream(std::string head) : pending_(std::move(head)) {}

  Result<> write_at(uint64_t offset, std::span<const std::string_view> pieces) override {
    if (offset == 0) return {};
    for (const std::string_view piece : pieces) pending_ += piece;
    return {};
  }
  std::string take() { return std::exchange(pending_, {}); }

  Result<size_t> read_at(uint64_t /*offset*/, std::span<char> /*out*/) override { return only_written(); }
  Result<> sync() override { return only_written(); }
  Result<> allocate(uint64_t /*size*/) override { return only_written(); }
  Result<> truncate(uint64_t /*size*/) override { return only_written(); }
  Result<uint64_t> size() override { return only_written(); }

 private:
  static Error only_written() { return {Code::Io, "a stream of pages can only be written"}; }

  std::string pending_;
};

class WrappedState final : public api::etcd::SnapshotContainer {
 public:
  explicit WrappedState(const Contents& contents) : contents_(contents) {}

  uint64_t size() const override {
    constexpr uint64_t kSmallBucketsAndRoot = 4;
    const uint64_t pieces = (contents_.state_bytes + kStatePieceBytes - 1) / kStatePieceBytes;
    return BoltWriter::kPageSize *
           (BoltWriter::kHeadPages + BoltWriter::pages_of_bucket(pieces, kPieceKeyBytes + kStatePieceBytes) +
            BoltWriter::pages_of_bucket(contents_.keys, kPlaceholderBytes) + kSmallBucketsAndRoot);
  }

  void add(std::string_view state, std::string& out) override {
    const Result<> written = write_state(state);
    CHECK(written.has_value(), "{}", written.error().message);
    out += pages_.take();
  }

  bool finish(std::string& out) override {
    const bool is_last = placeholders_ == contents_.keys;
    const Result<> written = is_last ? write_end() : write_placeholders();
    CHECK(written.has_value(), "{}", written.error().message);
    out += pages_.take();
    return is_last;
  }

 private:
  Result<> write_state(std::string_view state) {
    while (!state.empty()) {
      const std::string_view part = state.substr(0, kStatePieceBytes - piece_.size());
      state.remove_prefix(part.size());
      piece_ += part;
      taken_ += part.size();
      if (piece_.size() < kStatePieceBytes && taken_ < contents_.state_bytes) continue;
      piece_.resize(kStatePieceBytes);
      TRY(writer_.put(big_endian(taken_), piece_));
      piece_.clear();
    }
    return taken_ == contents_.state_bytes ? writer_.end_bucket(kStateBucket) : Result<>();
  }

  // etcd's tools take the revision and the number of keys from these records.
  Result<> write_placeholders() {
    const std::string revision = big_endian(static_cast<uint64_t>(contents_.revision)) + '_';
    for (const uint64_t end = std::min(contents_.keys, placeholders_ + kPlaceholdersAtOnce); placeholders_ < end;
         ++placeholders_) {
      const std::string number = big_endian(placeholders_);
      std::string record;
      FieldWriter(record).bytes(1, number);
      TRY(writer_.put(revision + number, record));
    }
    return {};
  }

  Result<> write_end() {
    TRY(writer_.end_bucket(kKeyBucket));
    TRY(writer_.end_bucket(kMetaBucket));
    for (const std::string_view bucket : {kLeaseBucket, std::string_view("members")}) {
      TRY(writer_.put(kRefusal, kRefusal));
      TRY(writer_.end_bucket(bucket));
    }
    const uint64_t written = TRY(writer_.finish());
    CHECK(written == size(), "a backup has {} bytes instead of {}", written, size());
    return {};
  }

  const Contents contents_;
  PageStream pages_{BoltWriter::head(WrappedState::size() / BoltWriter::kPageSize)};
  BoltWriter writer_{pages_};
  std::string piece_;
  uint64_t taken_ = 0;  // bytes of the state
  uint64_t placeholders_ = 0;
};

}  // namespace

std::unique_ptr<api::etcd::SnapshotContainer> wrap_state(const api::etcd::SnapshotContainer::Contents& contents) {
  return std::make_unique<WrappedState>(contents);
}

Result<> read_wrapped_state(const BoltReader& database, const std::function<void(std::string_view)>& take) {
  uint64_t offset = 0;
  return database.for_each(kStateBucket, [&](const BoltEntry& piece) -> Result<> {
    const uint64_t end = piece.key.size() == kPieceKeyBytes ? number_of_big_endian(piece.key) : 0;
    if (end <= offset || end - offset > piece.value.size())
      return damaged_at(piece.offset, "a piece of the state is missing");
    take(piece.value.substr(0, end - offset));
    offset = end;
    return {};
  });
}

}  // namespace witan::migrate::etcd
