#include "program/migrate/zookeeper/export.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <zlib.h>

#include "core/store/path.h"
#include "foundation/env/replace_file.h"
#include "foundation/wire/jute.h"
#include "program/migrate/zookeeper/digest.h"
#include "program/migrate/zookeeper/directory.h"
#include "program/migrate/zookeeper/file_header.h"

namespace witan::migrate::zookeeper {
namespace {

// Writes the format that read_snapshot() reads.
class SnapshotWriter {
 public:
  explicit SnapshotWriter(env::File& file) : file_(file) {}

  Result<> write(const Imported& tree, const OnProgress& progress) {
    constexpr size_t kBytesAtOnce = 1 << 20;
    write_tables(tree);
    for (size_t i = 0; i < tree.znodes.size(); ++i) {
      write_znode(tree.znodes[i]);
      if (pending_.size() < kBytesAtOnce) continue;
      TRY(drain());
      progress("writing the snapshot", i, tree.znodes.size());
    }
    out_.text("/");
    TRY(seal());
    out_.i64(tree.last_zxid);
    out_.i32(kDigestVersion);
    out_.i64(static_cast<int64_t>(digest_.usual()));
    TRY(seal());
    return file_.sync();
  }

 private:
  // ZooKeeper numbers its lists of ACLs from 1.
  void write_tables(const Imported& tree) {
    out_.i32(kSnapshotMagic);
    out_.i32(kFileVersion);
    out_.i64(-1);  // the database id
    out_.i32(static_cast<int32_t>(tree.sessions.size()));
    for (const Session& session : tree.sessions) {
      out_.i64(session.id);
      out_.i32(session.timeout_ms);
    }
    out_.i32(static_cast<int32_t>(tree.acls.size()));
    for (int64_t i = 0; i < std::ssize(tree.acls); ++i) {
      out_.i64(i + 1);
      out_.i32(static_cast<int32_t>(tree.acls[i].size()));
      for (const Acl& acl : tree.acls[i]) {
        out_.i32(acl.permissions);
        out_.text(acl.scheme);
        out_.text(acl.id);
      }
    }
  }

  void write_znode(const Znode& znode) {
    const Stat& stat = znode.stat;
    out_.text(znode.path == "/" ? std::string_view("") : znode.path);
    out_.blob(znode.data);
    out_.i64(znode.acl + 1);
    for (const int64_t field : {stat.czxid, stat.mzxid, stat.ctime_ms, stat.mtime_ms}) out_.i64(field);
    for (const int32_t field : {stat.version, stat.cversion, stat.aversion}) out_.i32(field);
    for (const int64_t field : {stat.ephemeral_owner, stat.pzxid}) out_.i64(field);
    digest_.add(
        {.path = znode.path, .data = znode.data, .prefix = digest_prefix(znode.path, znode.data), .stat = stat});
  }

  // Writes the checksum of all bytes so far.
  Result<> seal() {
    TRY(drain());
    out_.i64(static_cast<int64_t>(checksum_));
    out_.text("/");
    return drain();
  }

  Result<> drain() {
    out_.flush();
    const std::string bytes = std::exchange(pending_, {}).flatten();
    const std::string_view piece = bytes;
    checksum_ = adler32_z(checksum_, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
    return file_.write_at(out_.written() - bytes.size(), {&piece, 1});
  }

  env::File& file_;
  Chain pending_;
  wire::JuteWriter out_{pending_};
  uLong checksum_ = 1;  // Adler-32 of the drained bytes
  TreeDigest digest_;
};

Result<> compare_trees(const Imported& wanted, const Imported& found) {
  const auto is_equal = [&](const Znode& a, const Znode& b) {
    const bool is_recounted = a.path.starts_with(store::kQuotaZnode) && a.path.ends_with("/zookeeper_stats");
    return a.path == b.path && (is_recounted || a.data == b.data) && a.stat == b.stat && a.kind == b.kind &&
           wanted.acls[a.acl] == found.acls[b.acl];
  };
  if (wanted.sessions == found.sessions && std::ranges::equal(wanted.znodes, found.znodes, is_equal)) return {};
  return fail(Code::Corrupt, "the written snapshot differs from the data. This is a bug; please report it");
}

}  // namespace

Result<> check_export_target(env::Disk& disk, const std::string& data_dir) {
  if (data_dir.ends_with("version-2") || data_dir.ends_with("version-2/"))
    return fail(Code::Invalid, "name the dataDir of ZooKeeper, and not its folder version-2");
  if (disk.list(data_dir + "/version-2").value_or(std::vector<std::string>()).empty()) return {};
  return fail(Code::Exists,
              fmt::format("{}/version-2 has files: move that folder away, and the one in dataLogDir, too", data_dir));
}

Result<> write_directory(env::Disk& disk, const std::string& data_dir, const Imported& tree,
                         const OnProgress& progress) {
  const std::string draft = data_dir + "/version-2.part";
  const std::string prefix = draft + '/';
  TRY(disk.make_directory(draft));
  const std::vector<std::string> of_killed_export = TRY(disk.list(draft));
  for (const std::string& name : of_killed_export) TRY(disk.remove(prefix + name));

  const auto snapshot = TRY(disk.open(fmt::format("{}snapshot.{:x}", prefix, tree.last_zxid), env::OpenMode::Create));
  TRY(SnapshotWriter(*snapshot).write(tree, progress));
  for (const char* const name : {"acceptedEpoch", "currentEpoch"}) {
    TRY(env::replace_file(disk, draft, prefix + name, std::to_string(tree.last_zxid >> 32)));
  }
  TRY(env::replace_file(disk, draft, fmt::format("{}{}{:x}", prefix, kExportMark, tree.last_zxid), ""));
  progress("comparing the snapshot", 0, 0);
  const Imported found = TRY(read_directory(disk, {.data_dir = draft}));
  TRY(compare_trees(tree, found));
  TRY(disk.rename(draft, data_dir + "/version-2"));
  return disk.sync_directory(data_dir);
}

}  // namespace witan::migrate::zookeeper
