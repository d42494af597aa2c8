// Gives one text to every parser of files that people write. Checks that a byte order mark and other line ends do not
// change the text, and that errors name the file.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/check.h"
#include "foundation/os/cluster_key.h"
#include "foundation/os/input_file.h"
#include "program/settings/definitions_file.h"
#include "program/settings/zoo_file.h"
#include "program/settings/zoo_script_properties.h"

namespace witan::config {
namespace {

constexpr char kFile[] = "fuzzed-file";

template <class T>
bool accepted(const Result<T>& result) {
  CHECK(result || result.error().message.starts_with(kFile), "{}", result.error().message);
  return result.has_value();
}

// The warnings go to a terminal, and the values of a script may be passwords.
void search_as_script(const std::string& text) {
  ConfigSources sources;
  sources.environment = [](const std::string&) { return std::optional<std::string>(); };
  sources.read_file = [&](const std::string&) -> Result<std::string> { return text; };
  sources.read_java_file = sources.read_file;
  Config config;
  warn_of_script_properties(config, kFile, {}, sources);
  for (const std::string& warning : config.warnings) {
    for (const char c : warning) CHECK(c >= ' ' && c <= '~' && c != '=');
  }
}

void parse_with_all(const std::string& text) {
  if (Config config; accepted(apply_file(config, kFile, text))) (void)check(config);
  accepted(parse_sasl_users(kFile, text));
  accepted(parse_jaas(kFile, text, "Server"));
  FileDefinitions definitions;
  accepted(read_definitions_file(kFile, text, definitions));
  (void)os::parse_cluster_keys(text);
  search_as_script(text);
  Function<Result<std::string>(const std::string&)> read = [&](const std::string& path) -> Result<std::string> {
    return path.ends_with("/myid") ? "1" : text;
  };
  if (Config config; apply_zoo_file(config, kFile, {}, read)) (void)check(config);
}

void fuzz(std::string_view bytes) {
  const Result<std::string> text = os::normalize_text(bytes);
  if (!text) return;
  std::string windows = "\xef\xbb\xbf";
  for (const char c : *text) windows.append(c == '\n' ? "\r" : "").push_back(c);
  CHECK(os::normalize_text(windows).value() == *text);
  parse_with_all(*text);
  // A short text with a leading '*' is repeated, so that small inputs reach the limits of depth and number.
  if (!text->starts_with('*') || text->size() > 4) return;
  std::string repeated;
  for (int i = 0; i < 100'000; ++i) repeated.append(*text, 1);
  parse_with_all(repeated + "a=1");
}

}  // namespace
}  // namespace witan::config

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::config::fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
