// The files of a client agent: any bytes are refused or decoded, and an agent starts from any records.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>

#include "api/agent/record_file.h"
#include "api/agent/testing/test_agent.h"
#include "foundation/base/check.h"

namespace witan::agent {
namespace {

// Lines are keys and values in turn, so that the fuzzer need not find a checksum.
Records records_in_lines(std::string_view text) {
  const auto take_line = [&text] {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    return line;
  };
  Records records;
  while (!text.empty()) {
    const std::string_view key = take_line();
    const std::string_view value = take_line();
    // The test network knows only hosts that end in a small number.
    if (key != "endpoint" || value.starts_with("m.2:")) records.emplace_back(key, Blob(value));
  }
  return records;
}

void start_from(std::string_view input) {
  std::ignore = decode_records(input);
  const std::string bytes = encode_records(records_in_lines(input));
  CHECK(encode_records(decode_records(bytes).value()) == bytes);

  testing::TestAgent world;
  world.agent.reset();
  world.kill_port("m.1");
  world.disk.put("/a/agent-state", bytes);
  world.disk.put("/a/agent-answers", bytes);
  CHECK(world.start().has_value());
  world.resolve("web.service.consul");
  CHECK(world.call("GET catalog/nodes?stale").status != 0);
  world.open_port("m.1");
  CHECK(world.call("GET agent/checks").status == 200);
}

}  // namespace
}  // namespace witan::agent

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::agent::start_from({reinterpret_cast<const char*>(data), size});
  return 0;
}
