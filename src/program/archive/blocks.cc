#include "program/archive/blocks.h"

#include <fmt/format.h>
#include <zstd.h>
#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>
#include "core/auth/cipher.h"
#include "core/auth/signing.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"
#include "foundation/proto/etcd/archive.pb.h"

namespace witan::archive {

namespace {

// The format of a file, with sizes in bytes. Each crc is the CRC-32C of the file so far, without the earlier crcs.
//
//   header:      "WITANARC" | format (4) | salt (16) | proof of the key (16) | crc (4)
//   each block:  length (4) | crc (4) | kind (1) and zstd frame, encrypted together | crc (4)
//
// The last block has the kind 'E' and holds the FileEnd. A file without encryption has zeros as salt and proof.
constexpr std::string_view kMagic = "WITANARC";
constexpr uint32_t kFormat = 1;
constexpr size_t kSaltBytes = 16;
constexpr size_t kHeaderBytes = 8 + 4 + 2 * kSaltBytes;
constexpr size_t kMaxBlockBytes = size_t{1} << 30;  // the limit of one write to a member's log
constexpr char kDataBlock = 'D';
constexpr char kEndBlock = 'E';

std::string key_of_file(std::string_view secret, std::string_view salt) {
  return auth::keyed_digest(secret, std::string("witan archive ").append(salt));
}
// Lets a reader choose among its keys, and tell a wrong key from a damaged file.
std::string proof_of_key(std::string_view key) { return auth::keyed_digest(key, "proof").substr(0, kSaltBytes); }
// A key for each block, so that a block is valid only at its place.
std::string key_of_block(std::string_view key, uint64_t number) {
  return auth::keyed_digest(key, std::to_string(number));
}

// The buffer grows with the real output, so that a false size in the frame cannot cause a huge allocation.
Result<std::string> decompress(std::string_view frame) {
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
  std::string plain;
  ZSTD_inBuffer in{frame.data(), frame.size(), 0};
  ZSTD_outBuffer out{};
  while (out.pos == plain.size() && plain.size() < kMaxBlockBytes) {
    plain.resize(std::max<size_t>(2 * plain.size(), 4096));
    out = {plain.data(), plain.size(), out.pos};
    const size_t left = ZSTD_decompressStream(context.get(), &out, &in);
    if (ZSTD_isError(left) != 0) break;
    if (left != 0) continue;
    plain.resize(out.pos);
    return plain;
  }
  return fail(Code::Corrupt, "a block cannot be decompressed");
}

class BlockReader {
 public:
  BlockReader(env::File& file, uint64_t size) : file_(file), size_(size) {}

  Result<FileEnd> run(const Folder& folder, const FileName& name, TakeBlock& take) {
    TRY(read_header(folder.keys));
    for (uint64_t number = 0;; ++number) {
      const std::string block = TRY(read_block(number));
      const std::string content = TRY(decompress(std::string_view(block).substr(1)));
      if (block.front() != kDataBlock) return read_end(content, name);
      if (take) TRY(take(content));
    }
  }

 private:
  Result<std::string> read_checked(size_t length) {
    if (length + 4 > size_ - offset_) return fail(Code::Corrupt, "its end is missing");
    std::string bytes = TRY(env::read_up_to(file_, offset_, length + 4));
    if (bytes.size() != length + 4) return fail(Code::Corrupt, "it became shorter while it was read");
    const uint32_t stored = get_fixed32(bytes.data() + length);
    bytes.resize(length);
    checksum_ = crc32c(bytes, checksum_);
    if (stored != checksum_)
      return fail(Code::Corrupt, fmt::format("the checksum after byte {} does not match", offset_));
    offset_ += length + 4;
    return bytes;
  }

  Result<> read_header(const std::vector<std::string>& secrets) {
    const std::string header = TRY(read_checked(kHeaderBytes));
    if (!header.starts_with(kMagic)) return fail(Code::Corrupt, "it is no file of an archive");
    if (get_fixed32(header.data() + kMagic.size()) != kFormat)
      return fail(Code::Refused, "a newer release has written it: upgrade this program");
    const std::string_view salt = std::string_view(header).substr(kHeaderBytes - 2 * kSaltBytes, kSaltBytes);
    const std::string_view proof = std::string_view(header).substr(kHeaderBytes - kSaltBytes);
    const bool is_plain = proof == std::string(kSaltBytes, '\0');
    if (is_plain && secrets.empty()) return {};
    if (is_plain)
      return fail(Code::Refused,
                  "it is not encrypted: omit --key-file if you trust this archive, or use another directory");
    if (secrets.empty()) return fail(Code::Refused, "it is encrypted: name its key with --key-file");
    for (const std::string& secret : secrets) {
      key_ = key_of_file(secret, salt);
      if (proof_of_key(key_) == proof) return {};
    }
    return fail(Code::Refused, "it is encrypted with another key: add that key to the file of --key-file");
  }

  // Returns the kind of the block, followed by its compressed content.
  Result<std::string> read_block(uint64_t number) {
    const uint32_t length = get_fixed32(TRY(read_checked(4)).data());
    if (length > ZSTD_compressBound(kMaxBlockBytes)) return fail(Code::Corrupt, "a block is too long");
    std::string block = TRY(read_checked(length));
    if (!key_.empty()) block = auth::decrypt(key_of_block(key_, number), block).value_or("");
    if (block.empty()) return fail(Code::Corrupt, "a block was changed");
    return block;
  }

  Result<FileEnd> read_end(const std::string& content, const FileName& name) const {
    witanpb::FileEnd end;
    const bool is_valid = end.ParseFromString(content);
    if (!is_valid || offset_ != size_) return fail(Code::Corrupt, "its end is invalid");
    if (end.name() != name.text()) return fail(Code::Corrupt, "it was written under another name");
    return FileEnd{name, {end.digest_high(), end.digest_low()}, end.last_entry()};
  }

  env::File& file_;
  const uint64_t size_;
  uint64_t offset_ = 0;
  uint32_t checksum_ = 0;
  std::string key_;
};

Result<FileEnd> read_path(const Folder& folder, const std::string& path, const FileName& name, TakeBlock take,
                          const OpenFile& open = nullptr) {
  const auto file = TRY(open ? open(path) : folder.disk.open(path, env::OpenMode::Read));
  const uint64_t size = TRY(file->size());
  Result<FileEnd> end = BlockReader(*file, size).run(folder, name, take);
  if (end) return end;
  const Error& error = end.error();
  return fail(error.code, fmt::format("{} {}: {}", path, error.code == Code::Corrupt ? "is damaged" : "cannot be read",
                                      error.message));
}

}  // namespace

Result<std::unique_ptr<BlockWriter>> BlockWriter::create(const Folder& folder, std::string_view part) {
  auto writer = std::make_unique<BlockWriter>(folder, part);
  (void)folder.disk.remove(folder.path_of(part));  // may exist after a crash
  writer->file_ = TRY(folder.disk.open(folder.path_of(part), env::OpenMode::Create));
  std::string header(kMagic);
  put_fixed32(header, kFormat);
  if (!folder.keys.empty()) {
    const std::string salt = auth::random_secret(kSaltBytes);
    writer->key_ = key_of_file(folder.keys.back(), salt);
    header.append(salt).append(proof_of_key(writer->key_));
  }
  header.resize(kHeaderBytes);
  TRY(writer->append_checked(std::move(header)));
  return writer;
}

BlockWriter::~BlockWriter() {
  if (file_ != nullptr) (void)folder_.disk.remove(folder_.path_of(part_));
}

Result<> BlockWriter::add(std::string_view block) { return write_block(kDataBlock, block); }

Result<> BlockWriter::publish(const FileEnd& end, TakeBlock take) {
  witanpb::FileEnd message;
  message.set_name(end.name.text());
  message.set_digest_high(end.digest.high);
  message.set_digest_low(end.digest.low);
  message.set_last_entry(end.last_entry);
  TRY(write_block(kEndBlock, message.SerializeAsString()));
  TRY(file_->sync());
  TRY(read_path(folder_, folder_.path_of(part_), end.name, std::move(take)));
  TRY(folder_.disk.rename(folder_.path_of(part_), folder_.path_of(end.name.text())));
  file_.reset();
  return folder_.disk.sync_directory(folder_.path);
}

Result<> BlockWriter::write_block(char kind, std::string_view block) {
  constexpr int kFastestLevel = 1;
  std::string stored(1 + ZSTD_compressBound(block.size()), kind);
  const size_t length = ZSTD_compress(stored.data() + 1, stored.size() - 1, block.data(), block.size(), kFastestLevel);
  CHECK(ZSTD_isError(length) == 0, "a block cannot be compressed: {}", ZSTD_getErrorName(length));
  stored.resize(1 + length);
  if (!key_.empty()) stored = auth::encrypt(key_of_block(key_, blocks_), stored);
  ++blocks_;
  std::string frame;
  put_fixed32(frame, static_cast<uint32_t>(stored.size()));
  TRY(append_checked(std::move(frame)));
  return append_checked(std::move(stored));
}

Result<> BlockWriter::append_checked(std::string bytes) {
  checksum_ = crc32c(bytes, checksum_);
  put_fixed32(bytes, checksum_);
  const std::string_view pieces[] = {bytes};
  TRY(file_->write_at(size_, pieces));
  size_ += bytes.size();
  return {};
}

Result<FileEnd> read_blocks(const Folder& folder, const FileName& name, TakeBlock take) {
  return read_path(folder, folder.path_of(name.text()), name, std::move(take));
}

SequenceReader::SequenceReader(const Folder& folder, const Files& files) : folder_(folder) {
  if (!folder.read_ahead) return;
  std::vector<std::string> paths;
  paths.reserve(files.size());
  for (const FileName& file : files) paths.push_back(folder.path_of(file.text()));
  open_ = folder.read_ahead(std::move(paths));
}

Result<FileEnd> SequenceReader::read(const FileName& name, TakeBlock take) {
  return read_path(folder_, folder_.path_of(name.text()), name, std::move(take), open_);
}

}  // namespace witan::archive
