// The flags of etcd 3.4 to 3.7, and their three sources: the command line, ETCD_ variables and a YAML file.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "program/settings/go_flags.h"
#include "program/settings/sources.h"

namespace witan::config {

struct EtcdValue {
  std::string text;   // never empty; "true" or "false" for a switch; a list has commas
  std::string where;  // for errors: "--name", "ETCD_NAME", "etcd.yaml, line 3: name"
};

struct EtcdFlags {
  std::map<std::string, EtcdValue, std::less<>> values;  // the flags with an effect, by their names in etcd 3.7
  std::vector<std::string> ignored;                      // names of flags without an effect
  std::vector<std::string> unknown;                      // variables, and keys of the file
  bool from_file = false;

  // Null if the flag is not set.
  const EtcdValue* find(std::string_view name) const;
  std::string text(std::string_view name, std::string_view fallback = {}) const;
  bool is_on(std::string_view name) const { return text(name) == "true"; }
  // The items between the commas.
  std::vector<std::string> list(std::string_view name) const;
  // The source and the value of a flag, for an error.
  std::string where(std::string_view name) const;
  Error refusal(std::string_view name, std::string_view why) const;
};

// In the syntax of GoFlags.
std::string_view etcd_flags_with_effect();
// Error: Invalid, in the words of Go's package flag.
Result<GoFlags> parse_etcd_flags(std::span<const std::string> words, const Refusals& refusals = {});

// Flags override variables. As in etcd, a file replaces both. Errors: Invalid, also for a flag that Witan cannot follow
// and must not ignore; those of reading the file.
Result<EtcdFlags> collect_etcd_flags(const GoFlags& flags, const ConfigSources& sources);

}  // namespace witan::config
