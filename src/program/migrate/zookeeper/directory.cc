#include "program/migrate/zookeeper/directory.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/shell_word.h"
#include "program/migrate/zookeeper/files.h"
#include "program/migrate/zookeeper/log.h"
#include "program/migrate/zookeeper/snapshot.h"
#include "program/migrate/zookeeper/source.h"
#include "program/migrate/zookeeper/tree.h"

namespace witan::migrate::zookeeper {
namespace {

constexpr size_t kReadAhead = 256 << 10;
constexpr int kEpochShift = 32;

constexpr std::string_view kUseAnotherCopy =
    "Use the directory of another member of the ensemble, or a backup; nothing was imported.";

std::unexpected<Error> corrupt(std::string_view path, uint64_t offset, std::string_view what) {
  return fail(Code::Corrupt, fmt::format("{}, byte {}: {}. {}", path, offset, what, kUseAnotherCopy));
}

std::unexpected<Error> decode_error(std::string_view path, const Problem& fault) {
  if (fault.code != Code::Corrupt) return fail(fault.code, fmt::format("{}: {}", path, fault.what));
  return corrupt(path, fault.offset, fault.what);
}

// Whether `zxid` can follow `before`. Zxids have no gaps. A new leader increments the epoch in the upper half and
// starts at 1 in the lower half.
bool follows(int64_t zxid, int64_t before) {
  if (zxid == before + 1) return true;
  const bool first_of_epoch = (zxid & 0xffffffff) == 1;
  return first_of_epoch && (zxid >> kEpochShift) > (before >> kEpochShift);
}

// Compares the tree with the digests that ZooKeeper wrote into the snapshot and after transactions.
class DigestComparison {
 public:
  DigestComparison(bool enabled, Report& report) : enabled_(enabled), report_(report) {}

  // Called after the snapshot was loaded into `tree`.
  void begin(const SnapshotTrailer& trailer, const Tree& tree);
  // Called after `transaction` was replayed. Its record is at `offset` of the log `path`.
  Result<> check(const Transaction& transaction, const Tree& tree, std::string_view path, uint64_t offset);
  // Called after all logs were replayed, up to `last_zxid`.
  Result<> finish(std::string_view log_directory, int64_t last_zxid) const;

 private:
  Result<> check_snapshot(const Transaction& transaction, const Tree& tree, std::string_view path, uint64_t offset);

  const bool enabled_;
  Report& report_;
  // The snapshot's digest, until the replay reaches the transaction after which it was computed. Before that, the tree
  // may be in a state that no server had, because snapshots are fuzzy.
  std::optional<SnapshotDigest> snapshot_digest_;
  // Set if the snapshot's digest did not match. A server may compute this digest slightly too late or too early, while
  // it applies a transaction, so the digest of the next transaction decides.
  std::optional<Error> mismatch_;
};

void DigestComparison::begin(const SnapshotTrailer& trailer, const Tree& tree) {
  if (!enabled_ || !trailer.digest) return;
  const SnapshotDigest& digest = *trailer.digest;
  if (digest.written.version != kDigestVersion) {
    report_.notes.push_back(fmt::format("The snapshot has a digest of the unknown version {}, which was not compared.",
                                        digest.written.version));
    return;
  }
  // A server that has applied no transaction writes zeros instead of a digest.
  if (digest.zxid == 0 && digest.written.digest == 0) return;
  // A new leader writes a snapshot under a zxid that no transaction has. That snapshot is not fuzzy, and its digest is
  // that of the last transaction before, so there is nothing to compare later.
  if (digest.zxid < report_.snapshot_zxid) return;
  snapshot_digest_ = digest;
  if (digest.zxid > report_.snapshot_zxid) return;
  snapshot_digest_.reset();
  if (tree.matches(digest.written.digest)) {
    report_.snapshot_digest_compared = true;
    report_.verified_zxid = digest.zxid;
  } else {
    const std::string what =
        fmt::format("the digest of the tree at zxid 0x{:x} differs from the one in the snapshot", digest.zxid);
    mismatch_ = corrupt(report_.snapshot, 0, what).error();
  }
}

Result<> DigestComparison::check_snapshot(const Transaction& transaction, const Tree& tree, std::string_view path,
                                          uint64_t offset) {
  if (transaction.zxid < snapshot_digest_->zxid) return {};
  if (transaction.zxid > snapshot_digest_->zxid) {
    return corrupt(path, offset,
                   fmt::format("{} has changes up to zxid 0x{:x}, but no log has that transaction", report_.snapshot,
                               snapshot_digest_->zxid));
  }
  if (tree.matches(snapshot_digest_->written.digest)) {
    report_.snapshot_digest_compared = true;
    report_.verified_zxid = transaction.zxid;
  } else {
    const std::string what = fmt::format("after zxid 0x{:x} the digest of the tree differs from the one in {}",
                                         transaction.zxid, report_.snapshot);
    mismatch_ = corrupt(path, offset, what).error();
  }
  snapshot_digest_.reset();
  return {};
}

Result<> DigestComparison::check(const Transaction& transaction, const Tree& tree, std::string_view path,
                                 uint64_t offset) {
  if (!enabled_) return {};
  if (snapshot_digest_) return check_snapshot(transaction, tree, path, offset);
  if (!transaction.digest || transaction.digest->version != kDigestVersion) return {};
  if (!tree.matches(transaction.digest->digest)) {
    if (mismatch_) return std::unexpected(*mismatch_);
    return corrupt(path, offset,
                   fmt::format("after zxid 0x{:x} ({}) the digest of the tree differs from the one in the record",
                               transaction.zxid, type_name(transaction.type)));
  }
  mismatch_.reset();
  ++report_.digests_compared;
  report_.verified_zxid = transaction.zxid;
  return {};
}

Result<> DigestComparison::finish(std::string_view log_directory, int64_t last_zxid) const {
  if (mismatch_) return std::unexpected(*mismatch_);
  if (!snapshot_digest_) return {};
  return fail(Code::Corrupt,
              fmt::format("{} has changes up to zxid 0x{:x}, but the logs in {} end at 0x{:x}. Without the "
                          "missing transactions the snapshot is inconsistent. Name dataLogDir if zoo.cfg has "
                          "one. {}",
                          report_.snapshot, snapshot_digest_->zxid, log_directory, last_zxid, kUseAnotherCopy));
}

class DirectoryReader {
 public:
  DirectoryReader(env::Disk& disk, const Options& options)
      : disk_(disk), options_(options), digests_(options.check_digests, report_) {}
  Result<Imported> run();

 private:
  Result<> find_files();
  Result<> load_snapshot();
  // Returns false and adds a note if the file is not a valid snapshot.
  Result<bool> try_snapshot(const DataFile& file);
  Result<> replay_logs();
  Result<> replay_log(const DataFile& file, bool newest);
  Result<> replay(const DataFile& file, uint64_t offset, const Transaction& transaction);
  Result<> finish_log(const DataFile& file, LogReader& log);
  void count(const Transaction& transaction);

  env::Disk& disk_;
  const Options& options_;
  Listing data_;
  Listing logs_;
  Report report_;
  DigestComparison digests_;
  std::unique_ptr<Tree> tree_;
  int64_t last_zxid_ = 0;
  bool replaying_ = false;  // the first transaction after the snapshot was reached
};

Result<> DirectoryReader::find_files() {
  auto data = TRY(list_files(disk_, options_.data_dir));
  data_ = std::move(data);
  logs_ = data_;
  if (!options_.data_log_dir.empty()) {
    auto logs = TRY(list_files(disk_, options_.data_log_dir));
    logs_ = std::move(logs);
    if (logs_.directory != data_.directory && !data_.logs.empty()) {
      return fail(Code::Corrupt, fmt::format("{} is a transaction log, but dataLogDir is {}. Name the two directories "
                                             "as zoo.cfg does, or only the one that has everything.",
                                             data_.logs.front().path, options_.data_log_dir));
    }
  }
  for (const std::string& path : data_.unknown_files) {
    report_.notes.push_back(fmt::format("{} was ignored: it does not have the name of a snapshot or log.", path));
  }
  if (data_.snapshots.empty() && logs_.logs.empty()) {
    return fail(Code::NotFound, fmt::format("{} has no snapshot and no transaction log of ZooKeeper. Name zoo.cfg's "
                                            "dataDir, or its version-2.",
                                            data_.directory));
  }
  return {};
}

Result<bool> DirectoryReader::try_snapshot(const DataFile& file) {
  auto opened = TRY(disk_.open(file.path, env::OpenMode::Read));
  FileSource plain(*opened);
  std::unique_ptr<Source> decompressed;
  if (file.compression == Compression::Gzip) decompressed = std::make_unique<GzipSource>(plain);
  if (file.compression == Compression::Snappy) decompressed = std::make_unique<SnappySource>(plain);
  Input in(decompressed ? *decompressed : plain, kReadAhead);
  tree_ = std::make_unique<Tree>();
  const auto trailer = read_snapshot(in, *tree_);
  if (!trailer) {
    if (trailer.error().code != Code::Corrupt) return decode_error(file.path, trailer.error());
    report_.notes.push_back(fmt::format("{} is not a valid snapshot and was skipped, as ZooKeeper does: byte {}{}: {}.",
                                        file.path, trailer.error().offset, decompressed ? " (unpacked)" : "",
                                        trailer.error().what));
    return false;
  }
  report_.snapshot = file.path;
  report_.snapshot_zxid = last_zxid_ = file.zxid;
  report_.snapshot_znodes = tree_->size();
  report_.snapshot_sessions = tree_->sessions();
  digests_.begin(*trailer, *tree_);
  return true;
}

Result<> DirectoryReader::load_snapshot() {
  if (data_.snapshots.empty()) {
    return fail(Code::Corrupt,
                fmt::format("{} exists, but {} has no snapshot, so the state before the log is unknown. Name "
                            "the right dataDir. A server that has no snapshot yet writes one when it is "
                            "started again.",
                            logs_.logs.front().path, data_.directory));
  }
  for (const DataFile& file : data_.snapshots) {
    const bool valid = TRY(try_snapshot(file));
    if (valid) return {};
  }
  return fail(Code::Corrupt,
              fmt::format("{} has no valid snapshot. {} {}", data_.directory, report_.notes.back(), kUseAnotherCopy));
}

void DirectoryReader::count(const Transaction& transaction) {
  ++report_.transactions[std::string(type_name(transaction.type))];
  if (transaction.type != Type::Multi) return;
  for (const Operation& operation : transaction.operations) {
    ++report_.transactions[fmt::format("multi/{}", type_name(operation.type))];
  }
}

Result<> DirectoryReader::replay(const DataFile& file, uint64_t offset, const Transaction& transaction) {
  LogRead& read = report_.logs.back();
  read.last_zxid = transaction.zxid;
  if (!replaying_ && transaction.zxid <= report_.snapshot_zxid) {
    ++read.skipped;
    return {};
  }
  replaying_ = true;
  if (transaction.zxid > last_zxid_ && !follows(transaction.zxid, last_zxid_)) {
    return corrupt(file.path, offset,
                   fmt::format("transactions are missing: zxid 0x{:x} follows 0x{:x}, which {} ends with",
                               transaction.zxid, last_zxid_,
                               read.transactions > 0 || report_.logs.size() > 1 ? "the log before" : report_.snapshot));
  }
  // ZooKeeper also replays a repeated transaction, without lowering its last zxid.
  last_zxid_ = std::max(last_zxid_, transaction.zxid);
  ++read.transactions;
  count(transaction);
  tree_->replay(transaction);
  return digests_.check(transaction, *tree_, file.path, offset);
}

Result<> DirectoryReader::finish_log(const DataFile& file, LogReader& log) {
  const auto end = log.end();
  if (!end) return decode_error(file.path, end.error());
  if (end->torn) {
    report_.notes.push_back(
        fmt::format("{} ends with an incomplete record at byte {}. The log was read up "
                    "to there, as ZooKeeper does.",
                    file.path, end->offset));
  }
  if (end->more_bytes) {
    report_.notes.push_back(
        fmt::format("{} has data after the end of its log at byte {}. ZooKeeper does not read it. It "
                    "may come from a crash or from damage.",
                    file.path, end->offset));
  }
  return {};
}

Result<> DirectoryReader::replay_log(const DataFile& file, bool newest) {
  auto opened = TRY(disk_.open(file.path, env::OpenMode::Read));
  FileSource plain(*opened);
  Input in(plain, kReadAhead);
  report_.logs.push_back({.path = file.path});
  if (newest && in.at_end()) {
    report_.notes.push_back(
        fmt::format("{} is empty: the server stopped right after it had created the file.", file.path));
    return {};
  }
  LogReader log(in);
  if (auto begun = log.open(); !begun) return decode_error(file.path, begun.error());
  while (true) {
    auto next = log.next();
    if (!next) return decode_error(file.path, next.error());
    if (!*next) return finish_log(file, log);
    TRY(replay(file, log.record_offset(), **next));
  }
}

// Replays the logs, beginning with the last one that can contain the first transaction after the snapshot.
Result<> DirectoryReader::replay_logs() {
  const std::vector<DataFile>& logs = logs_.logs;
  auto first = std::ranges::upper_bound(logs, report_.snapshot_zxid, {}, &DataFile::zxid);
  if (first != logs.begin()) --first;
  if (first == logs.end()) {
    report_.notes.push_back(
        fmt::format("{} has no transaction log, so writes after the snapshot are missing. "
                    "Name dataLogDir if zoo.cfg has one.",
                    logs_.directory));
  }
  for (; first != logs.end(); ++first) {
    TRY(replay_log(*first, std::next(first) == logs.end()));
  }
  return {};
}

Result<Imported> DirectoryReader::run() {
  TRY(find_files());
  TRY(load_snapshot());
  TRY(replay_logs());
  TRY(digests_.finish(logs_.directory, last_zxid_));
  auto imported = std::move(*tree_).finish(last_zxid_);
  if (!imported) {
    return fail(Code::Corrupt, fmt::format("{} and its logs result in an invalid tree: {}. {}", report_.snapshot,
                                           imported.error(), kUseAnotherCopy));
  }
  report_.dead_ephemerals = imported->report.dead_ephemerals;
  imported->report = std::move(report_);
  return std::move(*imported);
}

}  // namespace

Result<Imported> read_directory(env::Disk& disk, const Options& options) {
  return DirectoryReader(disk, options).run();
}

Result<> check_has_logs(env::Disk& disk, const Options& options, std::string_view log_flag) {
  const bool has_log_dir = !options.data_log_dir.empty();
  const Listing logs = TRY(list_files(disk, has_log_dir ? options.data_log_dir : options.data_dir));
  // ZooKeeper creates version-2 in its dataLogDir at the start, even if no client ever writes.
  const bool is_log_place = has_log_dir && (logs.directory.ends_with("version-2") || !logs.snapshots.empty());
  if (logs.logs.empty() && !is_log_place) {
    return fail(Code::Invalid,
                fmt::format("{0} has no transaction log, so the writes after the snapshot would be lost: name "
                            "dataLogDir of zoo.cfg in {1}. Only if no log exists, use {1} {2}",
                            logs.directory, log_flag, shell_word(options.data_dir)));
  }
  return {};
}

Result<> check_skipped_snapshots(env::Disk& disk, const Options& options, const Imported& imported) {
  const Listing data = TRY(list_files(disk, options.data_dir));
  for (const DataFile& snapshot : data.snapshots) {
    const bool begins_epoch = (snapshot.zxid & 0xffffffff) == 0;  // no transaction has such a zxid
    if (snapshot.zxid <= imported.last_zxid || begins_epoch) continue;
    return fail(Code::Invalid,
                fmt::format("{} is damaged, and the other files end earlier, at zxid 0x{:x}: use the directory of "
                            "another server, or move that file away to accept the loss",
                            snapshot.path, imported.last_zxid));
  }
  return {};
}

}  // namespace witan::migrate::zookeeper
