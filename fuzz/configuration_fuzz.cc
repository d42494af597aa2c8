// Decodes hostile bytes as each record of a configuration, and as a cache file. Checks that a decoded record is encoded
// to a value that decodes to the same record.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/base/check.h"
#include "recipes/configuration/format.h"
#include "recipes/configuration/inspect.h"

namespace witan::configuration {
namespace {

template <class Record>
void check_round_trip(Result<Record> (*decode)(std::string_view), std::string_view bytes) {
  const Result<Record> record = decode(bytes);
  if (record) CHECK(decode(encode(*record)) == record);
}

void run(std::string_view bytes) {
  check_round_trip(decode_history, bytes);
  check_round_trip(decode_report, bytes);
  check_round_trip(decode_offer, bytes);
  const Keys keys = *Keys::of("/c");
  if (const Result<CachedVersion> cached = decode_cache_file(keys, bytes)) {
    CHECK(encode_cache_file(keys, *cached) == bytes);
  }
  const State state = state_in(keys, {{.key = keys.history(), .value = std::string(bytes)}});
  CHECK(state.unreadable.empty() == decode_history(bytes).has_value());
}

}  // namespace
}  // namespace witan::configuration

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::configuration::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
