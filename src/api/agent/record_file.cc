#include "api/agent/record_file.h"

#include <algorithm>
#include <memory>

#include <fmt/format.h>

#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"
#include "foundation/env/replace_file.h"

namespace witan::agent {
namespace {

constexpr std::string_view kRecordsMagic = "witan agent 1\n";
constexpr Duration kShortestSavePause = milliseconds(500);
constexpr size_t kSavedBytesPerMs = 256;  // 16 MiB are saved once in a minute

Result<size_t> write_records(env::Disk& disk, const std::string& directory, const std::string& path,
                             const Records& records) {
  const std::string bytes = encode_records(records);
  TRY(env::replace_file(disk, directory, path, bytes));
  return bytes.size();
}

}  // namespace

std::string encode_records(const Records& records) {
  std::string bytes(kRecordsMagic);
  for (const auto& [key, value] : records) {
    for (const std::string_view part : {std::string_view(key), value.view()}) {
      put_varint(bytes, part.size());
      bytes.append(part);
    }
  }
  put_fixed32(bytes, crc32c(bytes));
  return bytes;
}

Result<Records> decode_records(std::string_view bytes) {
  if (bytes.size() < kRecordsMagic.size() + 4 || !bytes.starts_with(kRecordsMagic)) {
    return fail(Code::Corrupt, "it is not from an agent of this or an earlier release");
  }
  const std::string_view covered = bytes.substr(0, bytes.size() - 4);
  if (crc32c(covered) != get_fixed32(&bytes[covered.size()])) return fail(Code::Corrupt, "its checksum is wrong");
  Records records;
  for (ByteReader in(covered.substr(kRecordsMagic.size())); !in.done();) {
    const std::string_view key = in.sized_bytes();
    records.emplace_back(key, Blob(in.sized_bytes()));
    if (!in.ok()) return fail(Code::Corrupt, "its last record is incomplete");
  }
  return records;
}

RecordFile::RecordFile(const Directory& directory, std::string_view name, Function<Records()> contents, Logger log)
    : directory_(directory), path_(fmt::format("{}/{}", directory.path, name)), contents_(std::move(contents)),
      log_(std::move(log)), timer_(directory.loop) {}

Result<Records> RecordFile::read() const {
  const auto file = directory_.disk.open(path_, env::OpenMode::Read);
  if (!file) return file.error().code == Code::NotFound ? Result<Records>(Records()) : file.error();
  std::string bytes(TRY((*file)->size()), '\0');
  bytes.resize(TRY((*file)->read_at(0, bytes)));
  Result<Records> records = decode_records(bytes);
  if (!records) records.error().message.insert(0, path_ + " cannot be read: ");
  return records;
}

void RecordFile::changed() {
  const bool is_covered = changed_ || saving_;  // by the timer, or by on_saved()
  changed_ = true;
  if (is_covered) return;
  timer_.start(std::max(next_save_ - directory_.loop.now(), Duration::zero()), [this] { save(); });
}

void RecordFile::flush(Function<void(Result<>)> done) {
  if (!changed_ && !saving_) return done({});
  if (!changed_) {  // the running save contains all changes
    after_this_save_.push_back(std::move(done));
    return;
  }
  after_next_save_.push_back(std::move(done));
  if (!saving_) save();
}

void RecordFile::save() {
  timer_.cancel();
  changed_ = false;
  saving_ = true;
  after_this_save_ = std::exchange(after_next_save_, {});
  const auto bytes = std::make_shared<Result<size_t>>(0);
  directory_.worker.run([&disk = directory_.disk, folder = directory_.path, path = path_, records = contents_(),
                         bytes] { *bytes = write_records(disk, folder, path, records); },
                        guard_.wrap([this, bytes] { on_saved(*bytes); }));
}

void RecordFile::on_saved(const Result<size_t>& bytes) {
  saving_ = false;
  bytes ? unsaved_.end() : unsaved_.raise("{} was not saved: {}", path_, bytes.error().message);
  next_save_ = directory_.loop.now() +
               std::max<Duration>(kShortestSavePause, milliseconds(bytes.value_or(0) / kSavedBytesPerMs));
  const bool is_outdated = changed_ || !bytes;
  changed_ = false;
  if (is_outdated) changed();
  auto waiting = std::exchange(after_this_save_, {});
  if (!after_next_save_.empty()) save();
  for (auto& done : waiting) done(bytes ? Result<>() : Result<>(bytes.error()));
}

}  // namespace witan::agent
