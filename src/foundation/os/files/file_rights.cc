#include "foundation/os/files/file_rights.h"

#include <linux/limits.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <string_view>
#include <system_error>

namespace witan::os {
namespace {

constexpr const char* kAclAttribute = "system.posix_acl_access";

// The kernel also drops or renews these attributes when a file is written in place.
bool describes_content(std::string_view attribute) {
  return attribute == "security.capability" || attribute == "security.ima" || attribute == "security.evm";
}

// Whether a repetition fails in the same way, unlike after a full disk. EINVAL: an id outside the user namespace.
bool is_not_permitted(int error) { return error == EPERM || error == EACCES || error == ENOTSUP || error == EINVAL; }

Result<std::vector<std::string>> attribute_names(const std::string& path) {
  std::string list(XATTR_LIST_MAX, '\0');
  const ssize_t size = ::listxattr(path.c_str(), list.data(), list.size());
  if (size < 0 && errno != ENOTSUP) return last_file_error();
  std::vector<std::string> names;
  // Each name ends with a zero byte.
  for (ssize_t at = 0; at < size; at += std::ssize(names.back()) + 1) names.emplace_back(&list[at]);
  return names;
}

// A new file has the default ACL of its directory, which the old file may not have had.
Result<> give_acl(int descriptor, const FileRights& rights) {
  const auto acl = rights.attributes.find(kAclAttribute);
  if (acl == rights.attributes.end()) {
    const int removed = ::fremovexattr(descriptor, kAclAttribute);
    if (removed != 0 && errno != ENODATA && !is_not_permitted(errno)) return last_file_error();
    return {};
  }
  const int set = ::fsetxattr(descriptor, kAclAttribute, acl->second.data(), acl->second.size(), 0);
  if (set != 0) return last_file_error();
  return {};
}

// Takes the result of a system call that has set `property`, and appends the property to `lost` after a refusal.
Result<> note_refusal(int result, const std::string& property, std::vector<std::string>& lost) {
  if (result == 0) return {};
  if (!is_not_permitted(errno)) return last_file_error();
  lost.push_back(property);
  return {};
}

}  // namespace

Error last_file_error() {
  return {errno == ENOENT ? Code::NotFound : Code::Io, std::generic_category().message(errno)};
}

Result<FileRights> read_rights(const std::string& path) {
  struct stat status{};
  if (::stat(path.c_str(), &status) != 0) return last_file_error();
  if (!S_ISREG(status.st_mode)) return fail(Code::Io, "it is not a regular file");
  FileRights rights{.owner = status.st_uid, .group = status.st_gid, .mode = status.st_mode & ALLPERMS};
  const std::vector<std::string> names = TRY(attribute_names(path));
  for (const std::string& name : names) {
    if (describes_content(name)) continue;
    std::string value(XATTR_SIZE_MAX, '\0');
    const ssize_t size = ::getxattr(path.c_str(), name.c_str(), value.data(), value.size());
    if (size < 0 && errno != ENODATA && !is_not_permitted(errno)) return last_file_error();
    if (size >= 0) rights.attributes[name] = value.substr(0, size);
  }
  return rights;
}

Result<std::vector<std::string>> give_rights(int descriptor, const FileRights& rights) {
  std::vector<std::string> lost;
  // The attributes come first, because they need the right to write, which the mode may take away.
  for (const auto& [name, value] : rights.attributes) {
    if (name == kAclAttribute) continue;
    TRY(note_refusal(::fsetxattr(descriptor, name.c_str(), value.data(), value.size(), 0), name, lost));
  }
  // Only root may give a file away, but each member of a group may choose that group.
  TRY(note_refusal(::fchown(descriptor, static_cast<uid_t>(-1), rights.group), "group", lost));
  TRY(note_refusal(::fchown(descriptor, rights.owner, static_cast<gid_t>(-1)), "owner", lost));
  // The file becomes readable only now, when its group is right.
  TRY(give_acl(descriptor, rights));
  // With another owner, a set-user-ID bit would lend the rights of this process.
  const mode_t mode = lost.empty() ? rights.mode : rights.mode & ACCESSPERMS;
  if (::fchmod(descriptor, mode) != 0) return last_file_error();
  return lost;
}

}  // namespace witan::os
