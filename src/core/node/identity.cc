#include "core/node/identity.h"

#include <algorithm>

#include <fmt/format.h>

#include "core/node/standing.h"
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"
#include "foundation/env/replace_file.h"

namespace witan::node {
namespace {

constexpr std::string_view kMagic = "WITANID1";
constexpr size_t kLargest = size_t{1} << 20;

Result<Identity> damaged(const std::string& path) {
  return fail(Code::Corrupt, fmt::format("{} is damaged; restore the directory, or remove this member from the cluster "
                                         "and add it again with an empty directory",
                                         path));
}

}  // namespace

Result<std::optional<Identity>> read_identity(env::Disk& disk, const std::string& directory) {
  const std::string path = directory + "/identity";
  auto names = disk.list(directory);
  if (!names) {
    if (names.error().code == Code::NotFound) return std::optional<Identity>();
    return std::unexpected(names.error());
  }
  if (std::find(names->begin(), names->end(), "identity") == names->end()) return std::optional<Identity>();
  auto file = TRY(disk.open(path, env::OpenMode::Read));
  const auto size = TRY(file->size());
  if (size < kMagic.size() + 4 || size > kLargest) return std::unexpected(damaged(path).error());
  std::string bytes(size, '\0');
  const auto read = TRY(file->read_at(0, bytes));
  const std::string_view body = std::string_view(bytes).substr(kMagic.size() + 4);
  if (read != size || !bytes.starts_with(kMagic) || get_fixed32(bytes.data() + kMagic.size()) != crc32c(body)) {
    return std::unexpected(damaged(path).error());
  }
  Identity identity;
  Result<founding::Lineage> lineage = founding::Lineage();
  FieldReader r(body);
  while (r.next()) {
    switch (r.field()) {
      case 1: identity.cluster_id = r.fixed64(); break;
      case 2: identity.member = MemberId(r.fixed64()); break;
      case 3: identity.directory_uuid = r.bytes(); break;
      case 4: identity.token = r.bytes(); break;
      case 5: identity.initial_configuration = r.bytes(); break;
      case 6: identity.known_members = r.bytes(); break;
      case 7: identity.name = r.bytes(); break;
      case 8: identity.removed = r.boolean(); break;
      case 9: identity.copy_mark = r.fixed64(); break;
      case 10: lineage = founding::decode_lineage(r.bytes()); break;
      case 11: identity.successor = founding::decode_report(r.bytes()).value_or(founding::ServerReport()); break;
      case 12: identity.broken = r.bytes(); break;
      default: break;
    }
  }
  const bool successor_is_unreadable = identity.successor && !identity.successor->lineage;
  if (!r.ok() || !lineage || successor_is_unreadable) return std::unexpected(damaged(path).error());
  identity.lineage = std::move(*lineage);
  return std::optional<Identity>(std::move(identity));
}

Result<> write_identity(env::Disk& disk, const std::string& directory, const Identity& identity) {
  std::string body;
  FieldWriter w(body);
  w.fixed64(1, identity.cluster_id);
  w.fixed64(2, identity.member.value);
  w.bytes(3, identity.directory_uuid);
  w.bytes(4, identity.token);
  w.bytes(5, identity.initial_configuration);
  w.bytes(6, identity.known_members);
  w.bytes(7, identity.name);
  w.uint(8, identity.removed ? 1 : 0);
  if (identity.copy_mark != 0) w.fixed64(9, identity.copy_mark);
  if (identity.lineage != founding::Lineage()) w.bytes(10, encode_lineage(identity.lineage));
  if (identity.successor) w.bytes(11, encode_report(*identity.successor));
  if (!identity.broken.empty()) w.bytes(12, identity.broken);
  std::string head(kMagic);
  put_fixed32(head, crc32c(body));
  return env::replace_file(disk, directory, directory + "/identity", head + body);
}

Error removed_error(const Identity& identity, const std::string& directory) {
  return Error{Code::Refused,
               fmt::format("{} and cannot run any more. To add it again, move its data directory {} away, add it with "
                           "`witan member add {} --peer-urls=...`, and start it with --initial-cluster-state existing; "
                           "--join replaces the last two steps",
                           describe(Standing::Removed, identity, directory), directory, identity.name)};
}

Result<> check_owner(const Identity& identity, const std::string& directory, const std::string& name,
                     const std::optional<std::string>& token) {
  // The marks of a copy and of a replaced cluster can end, so StartCheck waits there.
  const Standing standing = standing_of(identity);
  if (standing == Standing::Removed) return removed_error(identity, directory);
  if (standing == Standing::RolledBack) return fail(Code::Corrupt, describe(standing, identity, directory));
  if (!identity.name.empty() && identity.name != name) {
    return fail(Code::Invalid, fmt::format("the data directory {} belongs to member {}, not to {}: start with --name "
                                           "{} (consul agent: -node), or with another --data-dir",
                                           directory, identity.name, name, identity.name));
  }
  if (token && *token != identity.token) {
    return fail(Code::Invalid,
                fmt::format("the data directory {} belongs to the cluster with the token '{}', not '{}': "
                            "correct --initial-cluster-token or --data-dir",
                            directory, identity.token, *token));
  }
  return {};
}

}  // namespace witan::node
