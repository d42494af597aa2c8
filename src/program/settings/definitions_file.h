// The services, checks, watches and node of a configuration file. The forms and defaults of Consul's files are
// converted to those of the HTTP API, so that services/discovery/definitions.h reads both.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "program/settings/config.h"
#include "program/settings/document.h"
#include "services/discovery/options.h"

namespace witan::config {

struct FileDefinitions {
  discovery::Definitions node;
  std::vector<std::string> watches;   // JSON objects
  std::string first_script;           // the place of the first check that runs a script; empty: none
  std::vector<std::string> warnings;  // complete sentences
};

// All errors of these functions are Invalid, and name the file and the line.

// Reads the entry if its key is service, services, check, checks, node_meta, node_id or watches; false for other keys.
Result<bool> read_definition_entry(const Document& document, const Value& entry, FileDefinitions& into);
// Reads a file that has only these keys.
Result<> read_definitions_file(const std::string& path, std::string_view contents, FileDefinitions& into);

// Appends the definitions to `config`. The id and the metadata that `config` already has take precedence.
Result<> add_definitions(Config& config, FileDefinitions definitions);

// Returns {"services":[...]} for `consul services register`. Ignores the other keys of the file.
Result<std::string> services_of_file(const std::string& path, std::string_view contents);

}  // namespace witan::config
