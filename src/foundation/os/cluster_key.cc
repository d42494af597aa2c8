#include "foundation/os/cluster_key.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <span>
#include <string>

#include <fmt/format.h>
#include <openssl/rand.h>

#include "foundation/base/check.h"
#include "foundation/base/digest.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/files/private_file.h"
#include "foundation/os/input_file.h"

namespace witan::os {
namespace {

constexpr size_t kKeyBytes = 32;
constexpr size_t kMaxKeys = 8;  // in one file; a change of keys needs two
constexpr size_t kMaxFileBytes = size_t{16} << 10;

std::string hex(std::span<const unsigned char> bytes) {
  std::string out;
  for (const unsigned char byte : bytes) out += fmt::format("{:02x}", byte);
  return out;
}

// Derives the secret of a key, or its id, from one line of the file. The id does not reveal the secret, because each is
// a hash with a `purpose` of its own.
std::array<unsigned char, 32> derive(std::string_view purpose, std::string_view line) {
  Sha256 digest;
  digest.update(purpose);
  digest.update(line);
  return digest.finish();
}

std::string_view trimmed(std::string_view line) {
  constexpr std::string_view kSpace = " \t";
  const size_t first = line.find_first_not_of(kSpace);
  if (first == std::string_view::npos) return {};
  return line.substr(first, line.find_last_not_of(kSpace) - first + 1);
}

std::unexpected<Error> io_error(std::string_view what, const std::string& path) {
  const int error = errno;
  std::string advice;
  if (error == EEXIST) advice = "; members may use it already, and `witan key --help` says how to change it";
  if (error == ENOENT) advice = "; all members need a copy of one file, which `witan key FILE` makes";
  if (error == EACCES) advice = "; it must belong to the user who runs the member";
  return fail(error == EEXIST ? Code::Exists : Code::Io,
              fmt::format("the key file {} cannot be {}: {}{}", path, what, std::strerror(error), advice));
}

}  // namespace

Result<std::vector<ClusterKey>> parse_cluster_keys(std::string_view bytes, std::vector<std::string>* warnings) {
  const auto warn = [&](std::string warning) {
    if (warnings != nullptr) warnings->push_back(std::move(warning));
  };
  if (bytes.size() > kMaxFileBytes) warn(fmt::format("only the first {} bytes are used", kMaxFileBytes));
  const std::string normalized = TRY(normalize_lines(bytes.substr(0, kMaxFileBytes)));
  std::string_view text = normalized;
  std::vector<ClusterKey> keys;
  for (size_t number = 1; !text.empty(); ++number) {
    const size_t end = std::min(text.find('\n'), text.size());
    std::string line(trimmed(text.substr(0, end)));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.empty() || line.starts_with('#')) continue;
    std::ranges::transform(line, line.begin(),
                           [](char c) { return c >= 'A' && c <= 'F' ? static_cast<char>(c - 'A' + 'a') : c; });
    if (line.size() < 2 * kKeyBytes || line.find_first_not_of("0123456789abcdef") != std::string::npos) {
      return fail(Code::Invalid,
                  fmt::format("line {} is not a cluster key: at least {} hexadecimal digits are expected, "
                              "as `witan key` prints them",
                              number, 2 * kKeyBytes));
    }
    // The line is not split, because a part of one long key may be easy to guess.
    if (line.size() >= 4 * kKeyBytes) {
      warn(fmt::format("line {} is used as one key of {} digits; if two keys were joined there, insert a line break",
                       number, line.size()));
    }
    const auto id = derive("witan cluster key, its name\n", line);
    keys.push_back({.id = hex(std::span(id).first(8)), .secret = derive("witan cluster key, for TLS\n", line)});
  }
  if (keys.empty()) return fail(Code::Invalid, "the file contains no key: `witan key` prints one");
  if (keys.size() > kMaxKeys) {
    return fail(Code::Invalid,
                fmt::format("the file contains {} keys, and at most {} are allowed", keys.size(), kMaxKeys));
  }
  return keys;
}

Result<std::vector<ClusterKey>> read_cluster_keys(const std::string& path, const Logger& log) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return io_error("read", path);
  TRY(check_private(path, "the key file"));
  const Result<std::string> bytes = read_to_end(file.get());
  std::vector<std::string> warnings;
  auto keys = bytes ? parse_cluster_keys(*bytes, &warnings) : std::unexpected(bytes.error());
  for (const std::string& warning : warnings) log.warn("the key file {}: {}", path, warning);
  if (!keys) return fail(keys.error().code, fmt::format("the key file {}: {}", path, keys.error().message));
  return keys;
}

std::string make_cluster_key() {
  std::array<unsigned char, kKeyBytes> bytes{};
  CHECK(RAND_bytes(bytes.data(), bytes.size()) == 1, "the system gives no random bytes");
  return hex(bytes) + "\n";
}

bool is_unterminated_key_file(const std::string& path) {
  struct stat facts{};
  if (::stat(path.c_str(), &facts) != 0 || !S_ISREG(facts.st_mode)) return false;
  const Result<std::string> bytes = read_whole_file(path);
  return bytes && !bytes->ends_with('\n') && parse_cluster_keys(*bytes);
}

Result<> write_cluster_key(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (!file.valid()) return io_error("created", path);
  const std::string key = make_cluster_key();
  if (::write(file.get(), key.data(), key.size()) != static_cast<ssize_t>(key.size()) || ::fsync(file.get()) != 0) {
    const auto error = io_error("written", path);
    ::unlink(path.c_str());
    return error;
  }
  return {};
}

}  // namespace witan::os
