#include "program/settings/zoo_script_properties.h"

#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <re2/re2.h>
#include <set>
#include <string_view>
#include <vector>

#include "foundation/base/text.h"

namespace witan::config {
namespace {

// Properties of the JVM and of its log mean nothing here, so they are left out.
std::set<std::string> properties_in(const std::string& script) {
  static const RE2 kProperty(R"(-D((?:zookeeper|jute|java\.security|javax\.net\.ssl)\.[\w.]{1,100}))");
  std::set<std::string> names;
  const std::vector<std::string> lines = absl::StrSplit(script, '\n');
  for (const std::string& line : lines) {
    if (trimmed(line).starts_with('#')) continue;
    re2::StringPiece rest(line);
    for (std::string name; RE2::FindAndConsume(&rest, kProperty, &name);) {
      const bool is_of_jvm =
          name.starts_with("zookeeper.log.") || name == "zookeeper.root.logger" || name == "java.security.egd";
      if (!is_of_jvm) names.insert(name);
    }
  }
  return names;
}

}  // namespace

void warn_of_script_properties(Config& config, const std::string& zoo_path, std::span<const std::string> given,
                               const ConfigSources& sources) {
  const auto review = [&](const std::string& place, const std::string& script) {
    std::set<std::string> missing = properties_in(script);
    for (const std::string& property : given) missing.erase(property.substr(0, property.find('=')));
    if (missing.empty()) return;
    config.warnings.push_back(
        fmt::format("{} has properties that only zkServer.sh applies: {}; start with that script, or pass them with -D",
                    place, fmt::join(missing, ", ")));
  };
  for (const std::string variable : {"SERVER_JVMFLAGS", "JVMFLAGS"})
    review(variable, sources.environment(variable).value_or(""));
  const std::string directory = zoo_path.substr(0, zoo_path.rfind('/') + 1);  // empty without a slash
  for (const std::string& path : {directory + "zookeeper-env.sh", directory + "java.env"})
    review(path, sources.read_java_file(path).value_or(""));
}

}  // namespace witan::config
