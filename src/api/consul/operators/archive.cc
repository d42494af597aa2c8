#include "api/consul/operators/archive.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/consul/operators/secrets.h"
#include "api/consul/prepared/definition.h"
#include "foundation/base/coding.h"
#include "foundation/wire/json.h"
#include "services/discovery/rows.h"
#include "services/mesh/config_entries.h"

namespace witan::api::consul {
namespace {

constexpr std::string_view kStateFamily = "witan-consul-snapshot ";
constexpr std::string_view kStateMagic = "witan-consul-snapshot 1\n";
constexpr size_t kArchivePiece = 16 << 10;     // bytes of records that the writer compresses at once
constexpr uint32_t kArchiveSlice = 128 << 10;  // bytes that the reader takes at once
constexpr size_t kMaxSmallFile = 64 << 10;     // meta.json and SHA256SUMS
constexpr size_t kMaxTarBytes = kMaxStateBytes + 4 * kMaxSmallFile;

// ---- The ustar format of POSIX

constexpr size_t kTarBlock = 512;
constexpr size_t kTarSizeAt = 124;
constexpr size_t kTarSumAt = 148;

size_t tar_padding(size_t size) { return (kTarBlock - size % kTarBlock) % kTarBlock; }

std::string tar_header(std::string_view name, size_t size, WallTime time) {
  std::string header(kTarBlock, '\0');
  const auto set = [&](size_t at, std::string_view text) { header.replace(at, text.size(), text); };
  set(0, name);
  set(100, "0000600");  // mode
  set(108, "0000000");  // user
  set(116, "0000000");  // group
  set(kTarSizeAt, fmt::format("{:011o}", size));
  set(136, fmt::format("{:011o}", std::clamp<int64_t>(time.ms / 1000, 0, 077777777777)));
  set(kTarSumAt, "        0");  // the sum counts its own field as spaces; '0' is the type of a regular file
  set(257, "ustar");
  set(263, "00");
  unsigned sum = 0;
  for (const char byte : header) sum += static_cast<unsigned char>(byte);
  set(kTarSumAt, fmt::format("{:06o}{}", sum, '\0'));
  return header;
}

std::string tar_file(std::string_view name, std::string_view content, WallTime time) {
  return tar_header(name, content.size(), time).append(content).append(tar_padding(content.size()), '\0');
}

// Returns the first `most` files by name. The checksums of gzip and of the files make those of the headers unnecessary.
std::optional<std::map<std::string_view, std::string_view>> tar_files(std::string_view tar, size_t most) {
  std::map<std::string_view, std::string_view> files;
  while (tar.size() >= kTarBlock && tar[0] != '\0' && files.size() < most) {
    size_t size = 0;
    const bool has_size = std::from_chars(&tar[kTarSizeAt], &tar[kTarSizeAt + 12], size, 8).ec == std::errc();
    if (!has_size || size + tar_padding(size) > tar.size() - kTarBlock) return std::nullopt;
    const std::string_view name = tar.substr(0, 100);
    if (!files.emplace(name.substr(0, name.find('\0')), tar.substr(kTarBlock, size)).second) return std::nullopt;
    tar.remove_prefix(kTarBlock + size + tar_padding(size));
  }
  return files;
}

// ---- The files

std::string sum_line(Sha256& sum, std::string_view name) {
  return fmt::format("{:02x}  {}\n", fmt::join(sum.finish(), ""), name);
}

std::string meta_sum_line(std::string_view meta) {
  Sha256 sum;
  sum.update(meta);
  return sum_line(sum, "meta.json");
}

Error damaged_archive(std::string_view cause) {
  return {Code::Invalid, fmt::format("the file is damaged or is no snapshot ({}); use another copy", cause)};
}

std::string archive_limits() {
  return fmt::format("the limits of a snapshot are {} MiB, {} MiB before compression, and {} records",
                     kMaxArchiveBytes >> 20, kMaxStateBytes >> 20, kMaxArchiveRecords);
}

Error too_much_for_archive() {
  return {Code::OutOfRange, archive_limits() + "; save the whole cluster with `witan backup`"};
}

}  // namespace

std::string_view prefix_of(ArchiveRecord::Kind kind, std::string_view kv_root) {
  const std::array<std::string_view, ArchiveRecord::kKinds> prefixes = {
      registry::kNodes, registry::kServices,  registry::kChecks, kSessions,
      kv_root,          mesh::kConfigEntries, kPreparedQueries};
  return prefixes.at(static_cast<size_t>(kind));
}

size_t ArchiveRecord::bytes() const {
  size_t sum = 1;
  for (const std::string_view part : {key, value, attributes}) sum += varint_size(part.size()) + part.size();
  return sum;
}

bool ArchiveRecord::is_valid() const {
  if (kind > kLastKind) return is_valid_secret(*this);
  if (kind == Kind::Entry) return attributes.size() <= registry::kMaxValue;
  if (!attributes.empty() || key.size() > registry::kMaxKey) return false;
  const registry::Source source{discovery::below(prefix_of(kind), key)};
  if (kind == Kind::ConfigEntry) return mesh::decode_config_entry(source.key, value).has_value();
  if (value.size() > registry::kMaxValue) return false;
  if (kind == Kind::Query) return decode_query(source, value).has_value();
  const auto matches = [&](const auto& record) { return record && key_of(*record) == source.key; };
  if (kind == Kind::Node) return matches(registry::decode_node(source, value));
  if (kind == Kind::Service) return matches(registry::decode_service(source, value));
  if (kind == Kind::Check) return matches(registry::decode_check(source, value));
  return discovery::decode_session(source, value) != nullptr;
}

// ---- ArchiveWriter

Result<> ArchiveWriter::add(const ArchiveRecord& record) {
  records_.push_back(record);
  record_bytes_ += record.bytes();
  if (records_.size() > kMaxArchiveRecords || record_bytes_ > kMaxStateBytes) return too_much_for_archive();
  return {};
}

size_t ArchiveWriter::start(uint64_t index, uint64_t term, WallTime time, uint64_t cluster) {
  wire::JsonWriter out;
  out.open('{').field("Version", 1).field("ID", fmt::format("{}-{}-{}", term, index, time.ms)).field("Index", index);
  if (cluster != 0) out.field("WitanCluster", cluster);
  meta_ = out.field("Term", term).field("Size", kStateMagic.size() + record_bytes_).close('}').take() + '\n';
  time_ = time;
  return record_bytes_ / kArchivePiece + 1;
}

Result<std::string> ArchiveWriter::next() {
  const size_t state_bytes = kStateMagic.size() + record_bytes_;
  const bool first = pieces_++ == 0;
  const bool last = pieces_ * kArchivePiece > record_bytes_;
  std::string state(first ? kStateMagic : "");
  while (next_record_ < records_.size() && written_ < pieces_ * kArchivePiece) {
    const ArchiveRecord& record = records_[next_record_++];
    state += static_cast<char>(record.kind);
    for (const std::string_view part : {record.key, record.value, record.attributes}) {
      put_varint(state, part.size());
      state += part;
    }
    written_ += record.bytes();
  }
  state_sum_.update(state);
  if (first) state.insert(0, tar_file("meta.json", meta_, time_) + tar_header("state.bin", state_bytes, time_));
  if (last) {
    state.append(tar_padding(state_bytes), '\0');
    state += tar_file("SHA256SUMS", meta_sum_line(meta_) + sum_line(state_sum_, "state.bin"), time_);
    state.append(2 * kTarBlock, '\0');
  }
  std::string piece = gzip_.compress(state, last);
  compressed_ += piece.size();
  if (compressed_ > kMaxArchiveBytes) return too_much_for_archive();
  return piece;
}

// ---- ArchiveReader

Result<bool> ArchiveReader::step() {
  if (phase_ == Phase::Sum) return verify_sums();
  if (phase_ == Phase::Records) return read_records();
  TRY(expand());
  return false;
}

Result<> ArchiveReader::expand() {
  if (tar_.empty() && archive_.size() > 4) {
    // A gzip stream ends with its expanded size. Deflate expands by a factor of about 1,000 at most.
    const size_t claimed = get_fixed32(&archive_[archive_.size() - 4]);
    if (claimed <= std::min(kMaxTarBytes, 1100 * archive_.size())) tar_.reserve(claimed + kArchiveSlice);
  }
  const Result<bool> ended = gunzip_.expand(tar_, kArchiveSlice);
  if (!ended) return damaged_archive(ended.error().message);
  if (tar_.size() > kMaxTarBytes) return fail(Code::Invalid, "the file is too large: " + archive_limits());
  return *ended ? find_files() : Result<>();
}

Result<> ArchiveReader::find_files() {
  const auto files = tar_files(tar_, 4);
  if (!files || files->size() != 3 || !files->contains("meta.json") || !files->contains("state.bin") ||
      !files->contains("SHA256SUMS")) {
    return damaged_archive("expected a tar archive of meta.json, state.bin and SHA256SUMS");
  }
  meta_file_ = files->at("meta.json");
  sums_file_ = files->at("SHA256SUMS");
  rest_ = state_file_ = files->at("state.bin");
  if (std::max(meta_file_.size(), sums_file_.size()) > kMaxSmallFile) return damaged_archive("a part is too large");
  const wire::JsonDocument document(meta_file_);
  const wire::Json in = document.root();
  meta_ = {in["ID"].text(),
           in["Index"].number<uint64_t>(),
           in["Term"].number<uint64_t>(),
           in["Size"].number<uint64_t>(),
           in["Version"].number<uint64_t>(),
           in["WitanCluster"].number<uint64_t>()};
  if (!document.check() || meta_.size != state_file_.size()) return damaged_archive("meta.json is wrong");
  phase_ = Phase::Sum;
  return {};
}

Result<bool> ArchiveReader::verify_sums() {
  state_sum_.update(rest_.substr(0, kArchiveSlice));
  rest_.remove_prefix(std::min<size_t>(rest_.size(), kArchiveSlice));
  if (!rest_.empty()) return false;
  if (!sums_file_.contains(meta_sum_line(meta_file_)) || !sums_file_.contains(sum_line(state_sum_, "state.bin"))) {
    return damaged_archive("a checksum is wrong");
  }
  if (depth_ == Depth::Checksums) return true;
  if (!state_file_.starts_with(kStateFamily)) {
    return fail(Code::Invalid,
                "the snapshot was saved by Consul, whose format Witan does not read; restore it on a Consul server, "
                "and move the entries with `consul kv export` and `consul kv import`");
  }
  if (!state_file_.starts_with(kStateMagic)) {
    return fail(Code::Invalid, "the snapshot was saved by a newer release of Witan; upgrade this program");
  }
  rest_ = state_file_.substr(kStateMagic.size());
  phase_ = Phase::Records;
  return false;
}

Result<bool> ArchiveReader::read_records() {
  ByteReader in(rest_);
  for (size_t count = 0; count < 512 && !in.done() && rest_.size() - in.remaining() < kArchiveSlice; ++count) {
    const uint8_t kind = in.u8();
    if (kind >= ArchiveRecord::kKinds) return damaged_archive("a record has an unknown kind");
    const ArchiveRecord record{static_cast<ArchiveRecord::Kind>(kind), in.sized_bytes(), in.sized_bytes(),
                               in.sized_bytes()};
    if (!in.ok() || !record.is_valid() || (!records_.empty() && record.order() <= records_.back().order())) {
      return damaged_archive(fmt::format("record {} is invalid", records_.size() + 1));
    }
    if (records_.size() == kMaxArchiveRecords) return fail(Code::Invalid, "the file is too large: " + archive_limits());
    records_.push_back(record);
  }
  rest_ = in.rest();
  return rest_.empty();
}

}  // namespace witan::api::consul
