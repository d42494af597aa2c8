#include "program/migrate/etcd/access_records.h"

#include <algorithm>
#include <array>
#include <string>

#include <absl/strings/escaping.h>

#include "foundation/base/digest.h"
#include "foundation/proto/etcd/auth.pb.h"
#include "program/migrate/etcd/key_records.h"

namespace witan::migrate::etcd {
namespace {

constexpr std::string_view kAuthBucket = "auth";
constexpr std::string_view kUserBucket = "authUsers";
constexpr std::string_view kRoleBucket = "authRoles";
constexpr std::string_view kAuthEnabled = "authEnabled";
constexpr std::string_view kAuthRevision = "authRevision";
constexpr uint64_t kMaxAuthRevision = uint64_t{1} << 31;  // leaves room for changes in 32 bits

Result<auth::User> read_user(const BoltEntry& entry) {
  authpb::User record;
  const bool parsed = record.ParseFromString(std::string(entry.value));
  if (!parsed || record.name() != entry.key) return damaged_at(entry.offset, "the record of a user is invalid");
  auth::User user{.name = record.name(), .roles = {record.roles().begin(), record.roles().end()}};
  if (!record.options().no_password()) user.password = record.password();
  std::ranges::sort(user.roles);
  return user;
}

// The id for Consul's API follows from the name, so that all members compute the same id.
std::string id_of_role(std::string_view name) {
  const auto hash = sha1(name);
  std::string id = absl::BytesToHexString(std::string(hash.begin(), hash.begin() + 16));
  for (const size_t dash : std::array<size_t, 4>{8, 13, 18, 23}) id.insert(dash, 1, '-');
  return id;
}

Result<auth::Role> read_role(const BoltEntry& entry) {
  auth::Role role{.id = id_of_role(entry.key), .created = 1, .modified = 1};
  authpb::Role record;
  const bool parsed = record.ParseFromString(std::string(entry.value));
  const bool has_known_types =
      std::ranges::all_of(record.keypermission(), authpb::Permission::Type_IsValid, &authpb::Permission::permtype);
  if (!parsed || !has_known_types || record.name() != entry.key) {
    return damaged_at(entry.offset, "the record of a role is invalid");
  }
  role.name = record.name();
  for (const authpb::Permission& right : record.keypermission()) {
    role.grants.push_back(
        {.begin = right.key(), .end = right.range_end(), .type = static_cast<auth::Grant::Type>(right.permtype())});
  }
  if (!std::ranges::is_sorted(role.grants, {}, &auth::Grant::begin)) {
    std::ranges::sort(role.grants, {}, &auth::Grant::begin);
  }
  return role;
}

std::string record_of(const auth::User& user) {
  authpb::User record;
  record.set_name(user.name);
  record.set_password(user.password);
  for (const std::string& role : user.roles) record.add_roles(role);
  record.mutable_options()->set_no_password(user.password.empty());
  return record.SerializeAsString();
}

std::string record_of(const auth::Role& role) {
  authpb::Role record;
  record.set_name(role.name);
  for (const auth::Grant& grant : role.grants) {
    authpb::Permission& right = *record.add_keypermission();
    right.set_permtype(static_cast<authpb::Permission::Type>(grant.type));
    right.set_key(grant.begin);
    right.set_range_end(grant.end);
  }
  return record.SerializeAsString();
}

}  // namespace

Result<auth::Tables> read_access(const BoltReader& database) {
  auth::Tables tables;
  const auto read_setting = [&](const BoltEntry& entry) -> Result<> {
    if (entry.key == kAuthEnabled) tables.settings.enabled = entry.value == "\1";
    if (entry.key != kAuthRevision) return {};
    if (entry.value.size() != 8) return damaged_at(entry.offset, "the revision of the users is invalid");
    tables.revision =
        static_cast<uint32_t>(std::clamp<uint64_t>(number_of_big_endian(entry.value), 1, kMaxAuthRevision));
    return {};
  };
  const auto add_user = [&](const BoltEntry& entry) -> Result<> {
    tables.users.push_back(TRY(read_user(entry)));
    return {};
  };
  const auto add_role = [&](const BoltEntry& entry) -> Result<> {
    tables.roles.push_back(TRY(read_role(entry)));
    return {};
  };
  TRY(database.for_each(kAuthBucket, read_setting));
  TRY(database.for_each(kUserBucket, add_user));
  TRY(database.for_each(kRoleBucket, add_role));
  // Each user needs a revision of its own. As in etcd, a JWT from before the last change is invalid.
  tables.revision = std::max(tables.revision, static_cast<uint32_t>(tables.users.size() + 1));
  uint32_t created = 1;
  for (auth::User& user : tables.users) {
    user.created = ++created;
    user.credentials = tables.revision;
  }
  return tables;
}

Result<> write_access(BoltWriter& writer, const auth::Tables& tables) {
  TRY(writer.put(kAuthEnabled, std::string(1, tables.settings.enabled ? '\1' : '\0')));
  TRY(writer.put(kAuthRevision, big_endian(tables.revision)));
  TRY(writer.end_bucket(kAuthBucket));
  for (const auth::User& user : tables.users) TRY(writer.put(user.name, record_of(user)));
  TRY(writer.end_bucket(kUserBucket));
  for (const auth::Role& role : tables.roles) TRY(writer.put(role.name, record_of(role)));
  return writer.end_bucket(kRoleBucket);
}

bool has_equal_records(const auth::Tables& a, const auth::Tables& b) {
  const auto record = [](const auto& one) { return record_of(one); };
  return a.settings.enabled == b.settings.enabled && std::ranges::equal(a.users, b.users, {}, record, record) &&
         std::ranges::equal(a.roles, b.roles, {}, record, record);
}

}  // namespace witan::migrate::etcd
