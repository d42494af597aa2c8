#include "program/settings/zoo_reading.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/env/replace_file.h"

namespace witan::config {
namespace {

constexpr const char* kExactReadingMark = "zoo-exact";

// Returns the spelling that ZooKeeper needs; empty if both readings agree.
std::string missing_spelling(const WrittenSetting& written) {
  const bool shortens = written.name.starts_with("kerberos.remove");
  const std::string value = absl::AsciiStrToLower(std::string(written.value));
  if (shortens && value != "true" && value != "yes") return {};
  const bool grants = shortens || written.name == "security.auth_to_local" || written.name.starts_with("superUser") ||
                      written.name.contains("AuthenticationProvider.super");
  if (grants && written.is_property && !written.where.starts_with("-Dzookeeper."))
    return fmt::format("-Dzookeeper.{}", written.name);
  return shortens && written.value != "true" ? fmt::format("{}=true", written.name) : "";
}

}  // namespace

bool counts_in_reading(Config& config, const WrittenSetting& written) {
  const std::string spelling = missing_spelling(written);
  if (spelling.empty()) return true;
  const bool is_loose = config.zookeeper.reads_loosely;
  const std::string_view effect =
      is_loose ? "applies only because the data is of an earlier release or a backup; a new member would ignore it"
               : "has no effect";
  config.warnings.push_back(
      fmt::format("{}: {} {}, as in ZooKeeper: write {}, or remove it", written.where, written.name, effect, spelling));
  return is_loose;
}

bool needs_loose_reading(const std::string& data_dir, const ConfigSources& sources) {
  if (!sources.list) return false;
  const std::vector<std::string> names = sources.list(data_dir).value_or(std::vector<std::string>());
  return std::ranges::count(names, "identity") > 0 && std::ranges::count(names, kExactReadingMark) == 0;
}

Result<> mark_exact_reading(env::Disk& disk, const std::string& data_dir) {
  return env::replace_file(disk, data_dir, data_dir + '/' + kExactReadingMark, "");
}

}  // namespace witan::config
