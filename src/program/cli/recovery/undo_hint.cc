#include "program/cli/recovery/undo_hint.h"

#include <cstdlib>

#include <fmt/format.h>

#include "foundation/base/shell_word.h"

namespace witan::cli {
namespace {

// Empty if a command without flags reaches the same cluster. WITAN_ENDPOINTS overrides the selected context.
std::string flags_of_cluster(const Connection& connection) {
  const char* const value = std::getenv("WITAN_ENDPOINTS");  // NOLINT(concurrency-mt-unsafe): no thread sets variables
  const std::string variable = value == nullptr ? "" : value;
  const std::string selected = variable.empty() ? os::Contexts::of_process().selected().value_or("") : "";
  const std::string endpoints = " --endpoints " + shell_word(connection.endpoints);
  if (!connection.context) {
    const bool is_default = variable.empty() && selected.empty() && connection.endpoints == Connection().endpoints;
    return is_default || connection.endpoints == variable ? "" : endpoints;
  }
  const std::string context = " --context " + shell_word(connection.context->name);
  if (connection.endpoints != connection.context->text.get("endpoints")) return context + endpoints;
  return connection.context->name == selected ? "" : context;
}

}  // namespace

std::string line_of(const UndoHint& hint, const Connection& connection) {
  return fmt::format("to take it back: witan undo {}{}{} --to {}{}\n", shell_word(hint.prefix),
                     hint.is_single ? " --single" : "", hint.prefix.empty() ? " --everything" : "", hint.to,
                     flags_of_cluster(connection));
}

}  // namespace witan::cli
