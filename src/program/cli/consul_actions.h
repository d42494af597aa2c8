// The functions behind run_consul_command(), and their common parts.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "program/cli/consul_command.h"
#include "program/cli/consul_flags.h"
#include "program/settings/go_flags.h"

namespace witan::cli {

// An action returns the exit code. The caller prints an error, which has exit code 1.
using ConsulAction = Result<int>(const ConsulClient& client, const GoFlags& flags);

Result<int> consul_kv_get(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_kv_put(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_kv_delete(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_kv_export(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_kv_import(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_members(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_datacenters(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_nodes(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_services(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_register(const ConsulClient& client, const GoFlags& flags, HclReader read_services);
Result<int> consul_deregister(const ConsulClient& client, const GoFlags& flags, HclReader read_services);
Result<int> consul_lock(const ConsulClient& client, const GoFlags& flags);

// Writes a line to standard output, and returns exit code 0.
int print_line(std::string_view line);
// The same for a text whose line feeds and tabs a terminal also receives.
int print_text(std::string_view text);
// Aligns the columns, with `gap` spaces between them. Returns exit code 0.
int print_columns(std::vector<std::vector<std::string>> rows, size_t gap);
// Returns the contents of a file, or of standard input for "-". Errors: Io; Exhausted, above `max_mib` MiB.
Result<std::string> read_input(const std::string& path, size_t max_mib);
// The same for a text. Further error: Invalid, of normalize_text().
Result<std::string> read_text_input(const std::string& path, size_t max_mib);

// Puts `context` and a colon in front of the message of an error.
template <class T>
Result<T> in_context(const std::string& context, Result<T> result) {
  if (!result) result.error().message.insert(0, context + ": ");
  return result;
}

}  // namespace witan::cli
