// Consul's HTTP API, filters and the values of the registry's keys. Each line of the input is a request, a write of
// another client, or a pause. Afterwards the member must still serve its catalog as valid JSON.
#include <cstdint>
#include <string>
#include <vector>

#include <absl/strings/str_split.h>

#include "api/consul/testing/test_member.h"
#include "foundation/base/check.h"
#include "foundation/wire/json.h"
#include "foundation/wire/testing/expand.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace witan;
  api::consul::testing::TestMember member({.max_topics = 8});
  std::vector<std::string> lines = absl::StrSplit(wire::testing::expand(std::string(data, data + size), 3 << 20), '\n');
  if (lines.size() > 32) lines.resize(32);
  for (const std::string& line : lines) {
    std::vector<std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 2));
    words.resize(3);
    const std::string& verb = words[0];
    if (words[1].empty()) {
      member.loop.run_for(seconds(2));
    } else if (verb == "put" || verb == "gap") {
      if (verb == "gap") member.client.begin_gap();
      member.put(words[1], words[2]);
      if (verb == "gap") member.client.end_gap();
    } else if (verb == "erase") {
      member.erase(words[1]);
    } else {
      member.call(verb + ' ' + words[1], words[2]);
    }
  }
  for (const auto* request : {"GET catalog/services", "GET catalog/nodes?pretty", "GET health/state/any"}) {
    const auto answer = member.call(request);
    CHECK(answer.status() == 200 && wire::JsonDocument(answer.body()).check(), "{}: {}", request, answer.body());
  }
  return 0;
}
