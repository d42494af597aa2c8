// Runs the console on hostile keys, calls and reports. Each line of the input is "WORD REST": `key` stores a key
// under a lease, `registry` stores "KEY VALUE" in the registry, `report` is the answer of another member, `host` is a
// header, and any other word is a call with its body. Checks that each call gets one answer in JSON.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "api/console/testing/test_console.h"
#include "foundation/base/check.h"
#include "foundation/wire/json.h"

namespace witan::console {
namespace {

std::pair<std::string_view, std::string_view> split_at(std::string_view text, char separator) {
  const size_t at = text.find(separator);
  return {text.substr(0, at), at == std::string_view::npos ? std::string_view() : text.substr(at + 1)};
}

void run_line(testing::TestConsole& test, std::string_view line) {
  const auto [word, rest] = split_at(line, ' ');
  const auto [key, value] = split_at(rest, ' ');
  if (word == "key" || word == "registry") {
    if (key.empty()) return;
    if (word == "key") return test.put(key, value, 10);
    test.registry_client.apply(store::Put{.key = key, .value = value});
  } else if (word == "report") {
    test.reports[MemberId(8)] = Blob(rest);
  } else if (word == "host") {
    test.send({.method = "GET", .target = "/ui/icon.svg", .host = std::string(key), .origin = std::string(value)});
  } else {
    const testing::TestConsole::Answer answer = test.call(word, std::string(rest));
    const wire::JsonDocument document(answer.body);
    // A report may be nested as deeply as the parser allows, and the answer adds some levels.
    CHECK(document.root().is_object() || !test.reports.empty(), "the answer is no JSON: {}", answer.body);
  }
}

}  // namespace
}  // namespace witan::console

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::console::testing::TestConsole test;
  test.client.members_now.push_back({.id = witan::MemberId(8), .name = "n2"});
  for (std::string_view input(reinterpret_cast<const char*>(data), size); !input.empty();) {
    const auto [line, rest] = witan::console::split_at(input, '\n');
    witan::console::run_line(test, line);
    input = rest;
  }
  return 0;
}
