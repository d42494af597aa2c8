#include "foundation/os/input_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>

#include <fmt/format.h>

#include "foundation/os/descriptor.h"

namespace witan::os {

Result<std::string> read_to_end(int descriptor, size_t max_mib) {
  std::string out;
  std::array<char, 16 << 10> buffer;
  while (const ssize_t count = ::read(descriptor, buffer.data(), buffer.size())) {
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return fail(Code::Io, std::generic_category().message(errno));
    if (out.size() + count > max_mib << 20) {
      return fail(Code::Exhausted, fmt::format("the input is larger than {} MiB", max_mib));
    }
    out.append(buffer.data(), count);
  }
  return out;
}

Result<std::string> read_whole_file(const std::string& path, size_t max_mib) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return fail(Code::Io, std::generic_category().message(errno));
  return read_to_end(file.get(), max_mib);
}

std::string_view without_last_line_ends(std::string_view text) {
  const size_t last_visible = text.find_last_not_of(" \t\r\n");
  return text.substr(0, text.find_first_of("\r\n", last_visible == std::string_view::npos ? 0 : last_visible));
}

Result<std::string> read_text_file(const std::string& path) {
  const std::string bytes = TRY(read_whole_file(path));
  return normalize_text(bytes);
}

}  // namespace witan::os
