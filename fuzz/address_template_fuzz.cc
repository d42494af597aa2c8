// Expands a text as an address template. Checks that a text without a template stays as it is, and that the result of a
// template is bounded.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/base/check.h"
#include "program/settings/address_template.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const witan::config::Interfaces interfaces = {{"lo", "127.0.0.1", 8, {"up", "loopback"}},
                                                {"eth0", "10.0.0.2", 24, {"up"}, true},
                                                {"eth0", "fe80::1", 64, {"up"}, true},
                                                {"eth1", "8.8.8.8", 24, {"up"}}};
  const auto expanded = witan::config::expand_addresses(text, interfaces);
  if (!text.contains("{{")) CHECK(expanded && *expanded == text);
  CHECK(expanded ? expanded->size() <= interfaces.size() * size : !expanded.error().empty());
  return 0;
}
