// Lists of instances: the file of a service, and the answers that the guard of an agent reads. Each line is one list.
#include <cstddef>
#include <cstdint>
#include <ranges>
#include <string>
#include <string_view>

#include "api/agent/guarded_answers.h"
#include "client/connection/guarded_service.h"
#include "client/connection/instance_file.h"
#include "foundation/base/check.h"
#include "foundation/env/testing/test_loop.h"

namespace witan {
namespace {

void start_from_file(env::Loop& loop, std::string_view text) {
  const auto entries = client::decode_instance_file("web", text);
  if (!entries) return;
  client::GuardedService service(loop, registry::GuardRule(), client::cached_instances(*entries), [] {});
  service.update({});
  const std::string written = client::encode_instance_file("web", service.shown()).value();
  CHECK(client::decode_instance_file("web", written).value().size() == service.kept());
}

void read_lists(std::string_view input) {
  env::testing::TestLoop loop;
  agent::GuardedLists lists(loop, {"*"}, {}, {});
  for (const auto part : input | std::views::split('\n')) {
    const std::string_view line(part.begin(), part.end());
    start_from_file(loop, line);
    for (const auto& answer :
         {guard_http_list(lists, {"/http", "web", line}), guard_dns_part(lists, {"dns", "web", line})}) {
      CHECK(!answer || wire::JsonDocument(answer->json).check().has_value());
    }
  }
}

}  // namespace
}  // namespace witan

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::read_lists({reinterpret_cast<const char*>(data), size});
  return 0;
}
