#include "core/node/state/replay_check.h"

#include <memory>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"

namespace witan::node {
namespace {

constexpr std::string_view kAppliedMagic = "WITANAP1";
constexpr size_t kAppliedChecksumAt = 52;  // after the magic, five numbers of eight bytes and the level

std::string applied_path(const std::string& data_dir) { return data_dir + "/applied"; }

}  // namespace

std::optional<AppliedState> read_applied_state(env::Disk& disk, const std::string& data_dir, uint64_t cluster_id) {
  const auto file = disk.open(applied_path(data_dir), env::OpenMode::Read);
  std::string bytes(kAppliedChecksumAt + sizeof(uint32_t), '\0');
  if (!file || !(*file)->read_at(0, bytes) || !bytes.starts_with(kAppliedMagic)) return {};
  ByteReader reader(std::string_view(bytes).substr(kAppliedMagic.size()));
  const AppliedState state{.cluster_id = reader.fixed64(),
                           .index = raft::Index(reader.fixed64()),
                           .term = raft::Term(reader.fixed64()),
                           .digest = {.high = reader.fixed64(), .low = reader.fixed64()},
                           .first_level = reader.fixed32()};
  const bool whole = reader.fixed32() == crc32c(std::string_view(bytes).substr(0, kAppliedChecksumAt));
  return whole && state.cluster_id == cluster_id ? std::optional(state) : std::nullopt;
}

Result<> write_applied_state(env::Disk& disk, const std::string& data_dir, const AppliedState& state) {
  std::string bytes(kAppliedMagic);
  for (const uint64_t number :
       {state.cluster_id, state.index.value, state.term.value, state.digest.high, state.digest.low}) {
    put_fixed64(bytes, number);
  }
  put_fixed32(bytes, state.first_level);
  put_fixed32(bytes, crc32c(bytes));
  auto file = disk.open(applied_path(data_dir), env::OpenMode::ReadWrite);
  if (!file && file.error().code == Code::NotFound) file = disk.open(applied_path(data_dir), env::OpenMode::Create);
  if (!file) return std::unexpected(file.error());
  const std::string_view pieces[] = {bytes};
  return (*file)->write_at(0, pieces);
}

Result<> remove_applied_state(env::Disk& disk, const std::string& data_dir) {
  const Result<> removed = disk.remove(applied_path(data_dir));
  return removed || removed.error().code == Code::NotFound ? Result<>() : removed;
}

Result<> compare_replay(const AppliedState& before, const store::Digest& digest, const std::string& data_dir) {
  if (digest == before.digest) return {};
  return fail(Code::Corrupt,
              fmt::format("the replay of the log up to entry {} gives another state than this member had before, so "
                          "acknowledged writes may be missing. The entries are kept: start the program that ran "
                          "before, or replace this member. To accept the new state, delete {}",
                          before.index, applied_path(data_dir)));
}

ReplayCheck::ReplayCheck(env::Disk& disk, env::Worker& worker, std::string data_dir, uint64_t cluster_id, Logger logger)
    : disk_(disk), worker_(worker), data_dir_(std::move(data_dir)), cluster_id_(cluster_id),
      logger_(std::move(logger)) {}

Result<> ReplayCheck::applied(raft::Index index, const store::Digest& digest) {
  if (!expected_ || index < expected_->index) return {};
  if (index == expected_->index) {
    TRY(compare_replay(*expected_, digest, data_dir_));
  }
  expected_.reset();
  return {};
}

void ReplayCheck::record(const store::Store& store, raft::Term term) {
  if (!writing_) write(store, term);
}

void ReplayCheck::record_last(const store::Store& store, raft::Term term, Task done) {
  write(store, term);
  worker_.run([] {}, std::move(done));
}

void ReplayCheck::write(const store::Store& store, raft::Term term) {
  const AppliedState state{.cluster_id = cluster_id_,
                           .index = raft::Index(store.applied_index()),
                           .term = term,
                           .digest = store.digest(),
                           .first_level = store.first_level()};
  if (pending() || state == recorded_) return;
  recorded_ = state;
  writing_ = true;
  auto result = std::make_shared<Result<>>();
  worker_.run([disk = &disk_, path = data_dir_, state, result] { *result = write_applied_state(*disk, path, state); },
              [this, result] {
                writing_ = false;
                if (*result) return failure_.end();
                failure_.raise("the next start cannot check all of its replay: {}", result->error().message);
              });
}

}  // namespace witan::node
