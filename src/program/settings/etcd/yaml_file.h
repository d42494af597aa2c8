// Reads the configuration file of etcd, in YAML or JSON, as a list of flags. libyaml parses the text.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

namespace witan::config {

struct YamlSetting {
  std::string flag;   // "peer-cert-file" for the key cert-file in peer-transport-security
  std::string text;   // as the flag would have it; empty for null
  std::string where;  // "etcd.yaml, line 3: cert-file"
};

// Errors: Invalid, beginning with `path` and the line: bad syntax, an alias, a repeated key, a wrong structure, or an
// unknown key in one of the two sections for TLS.
Result<std::vector<YamlSetting>> parse_etcd_yaml(std::string_view path, std::string_view text);

}  // namespace witan::config
