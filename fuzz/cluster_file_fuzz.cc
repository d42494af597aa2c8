// Fuzzes cluster files, contexts, lists of members, and the messages of servers that found or join a cluster.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/node/calls.h"
#include "core/node/founding/origin.h"
#include "foundation/base/check.h"
#include "foundation/os/files/contexts.h"
#include "program/settings/cluster_file.h"

namespace witan {
namespace {

// A file that is accepted must mean the same after a command has written it again.
void read_as_files(std::string_view bytes) {
  if (const auto context = os::parse_context(bytes)) {
    CHECK(os::parse_context(os::format_context(*context).value()) == *context);
    (void)os::Context{"name", "/path", *context}.files();
  }
  if (const auto file = config::parse_cluster_file(bytes)) {
    const config::ClusterFile again = config::parse_cluster_file(config::format_cluster_file(*file).value()).value();
    CHECK(again.keys == file->keys && again.seeds == file->seeds && again.founders == file->founders);
  }
  (void)config::parse_seeds(bytes);
  (void)config::parse_member_names(bytes);
}

void read_as_messages(std::string_view bytes) {
  (void)node::founding::decode_report(bytes);
  (void)node::founding::origin_of(bytes);
  (void)node::decode_inquirer(bytes);
  (void)node::decode_applicant(bytes);
  (void)node::decode_admitted(bytes);
  (void)node::decode_pace(bytes);
}

}  // namespace
}  // namespace witan

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  witan::read_as_files(bytes);
  witan::read_as_messages(bytes);
  return 0;
}
