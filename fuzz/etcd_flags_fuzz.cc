// Reads one text as the YAML file of etcd, and as its command line with a word on each line. Checks that there is no
// crash, and that an accepted configuration opens only the ports of etcd.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <absl/strings/str_split.h>

#include "foundation/base/check.h"
#include "program/settings/etcd/etcd_config.h"
#include "program/settings/etcd/flags.h"

namespace witan::config {
namespace {

void read_with(const std::vector<std::string>& words, const std::string& file) {
  const ConfigSources sources{.environment = [](const std::string&) { return std::optional<std::string>(); },
                              .read_file = [&](const std::string&) { return file; }};
  const Result<config::GoFlags> flags = parse_etcd_flags(words);
  if (!flags) return;
  const Result<Config> config = read_etcd_config(*flags, sources);
  if (!config) return;
  CHECK(config->etcd_listen && config->peer_listen && !config->initial_cluster.empty());
  CHECK(!config->zookeeper.listen && !config->consul.listen && !config->consul.dns_listen);
}

}  // namespace
}  // namespace witan::config

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  witan::config::read_with({"--config-file=f"}, text);
  witan::config::read_with(absl::StrSplit(text, '\n'), "");
  return 0;
}
