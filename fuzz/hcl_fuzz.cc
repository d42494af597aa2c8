// Reads a text as a file of `consul agent`. Checks that each error names the file and a line, that the JSON of a
// document is valid, and that the registry accepts the definitions.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/base/check.h"
#include "foundation/os/input_file.h"
#include "program/settings/consul_settings.h"
#include "program/settings/document.h"
#include "services/discovery/configured.h"

namespace witan::config {
namespace {

template <class T>
bool accepted(const Result<T>& result) {
  if (result) return true;
  const std::string& message = result.error().message;
  CHECK(message.starts_with("file, line ") || message.starts_with("file: invalid JSON"), "{}", message);
  return false;
}

std::string json_of_document(const Document& document) {
  return json_of({.kind = Value::Kind::Object, .children = document.entries()});
}

void fuzz(const std::string& text, Syntax syntax) {
  const Result<Document> document = Document::parse("file", text, syntax);
  if (!accepted(document)) return;
  const Result<Document> again = Document::parse("file", json_of_document(*document), Syntax::Json);
  // Lists of repeated blocks add levels.
  CHECK(again || again.error().message.contains("deep"), "{}", again.error().message);
  AgentSettings settings;
  if (accepted(merge_agent_document(settings, *document)))
    CHECK(discovery::parse_definitions(settings.definitions.node).has_value());
}

}  // namespace
}  // namespace witan::config

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto text = witan::os::normalize_text({reinterpret_cast<const char*>(data), size});
  if (!text) return 0;
  for (const auto syntax : {witan::config::Syntax::Hcl, witan::config::Syntax::Json})
    witan::config::fuzz(*text, syntax);
  return 0;
}
