#include "foundation/os/files/private_file.h"

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include <fmt/format.h>

#include "foundation/base/text.h"
#include "foundation/os/input_file.h"

namespace witan::os {
namespace {

// Kubernetes and Docker mount secrets from memory, read-only, and by default with a mode that all users can read. Only
// the container sees that mount, and it cannot change the mode. A read-only mount of a disk is no such secret, because
// systemd's ProtectSystem also mounts /etc in that way.
bool is_mounted_secret(const std::string& path) {
  struct statfs mount{};
  return ::statfs(path.c_str(), &mount) == 0 && mount.f_type == TMPFS_MAGIC && (mount.f_flags & ST_RDONLY) != 0;
}

}  // namespace

Result<> check_private(const std::string& path, std::string_view what) {
  struct stat facts{};
  if (::stat(path.c_str(), &facts) != 0 || !S_ISREG(facts.st_mode)) return {};
  if ((facts.st_mode & (S_IRWXO | S_IWGRP)) == 0 || is_mounted_secret(path)) return {};
  return fail(Code::Refused,
              fmt::format("{} {} can be read or changed by other users of this machine (mode {:03o}): chmod 600 {}",
                          what, path, facts.st_mode & 0777u, path));
}

Result<std::string> read_secret_file(const std::string& path) {
  TRY(check_private(path, "the file"));
  const Result<std::string> text = read_text_file(path);
  if (!text) return fail(text.error().code, fmt::format("the file {} cannot be read: {}", path, text.error().message));
  const std::string_view secret = witan::trimmed(without_last_line_ends(*text));
  if (secret.empty()) return fail(Code::Invalid, fmt::format("the file {} is empty", path));
  if (secret.contains('\n')) return fail(Code::Invalid, fmt::format("the file {} must have only one line", path));
  return std::string(secret);
}

}  // namespace witan::os
