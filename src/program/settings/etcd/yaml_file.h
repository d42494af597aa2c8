// Reads the configuration file of etcd, in YAML or JSON, as a list of flags.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

namespace witan::config {

struct YamlSetting {
  std::string flag;        // "peer-cert-file" for the key cert-file in peer-transport-security
  std::string text;        // as the flag would have it
  std::string where;       // "etcd.yaml, line 3: cert-file"
  bool is_nested = false;  // the value is neither a text nor a list of texts
};

// Errors: Invalid, beginning with `path` and the line: bad syntax, or a section that is no mapping.
Result<std::vector<YamlSetting>> parse_etcd_yaml(std::string_view path, std::string_view text);

}  // namespace witan::config
