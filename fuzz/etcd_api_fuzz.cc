// Calls the handlers of the etcd API with hostile requests, over a real store. The input is a sequence of actions: open
// a call, send bytes, read, cancel, advance the time, post a gap. Checks that there is no crash, that each call keeps
// its contract, and that no state remains after all calls have ended.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/etcd/service.h"
#include "api/etcd/testing/test_api.h"
#include "foundation/base/check.h"
#include "foundation/base/fuzz_input.h"
#include "foundation/wire/testing/expand.h"

namespace witan::api::etcd {
namespace {

class Program {
 public:
  explicit Program(std::string_view bytes) : input_(bytes), api_(small()) {
    api_.client.history_changes = 3;
    api_.client.change_access([](auth::Change&) {});  // raises the feature level
    api_.transport.low_water = 200;
    for (const char* key : {"a", "b", "l/1", "e/1"}) api_.put(key, "value");
    api_.client.apply(store::LeaseGrant{.id = store::LeaseId(5), .ttl_ms = 60'000});
  }

  void run() {
    for (int steps = 0; !input_.empty() && steps < 300; ++steps) step();
    for (const CallKey call : calls_) api_.transport.cancel(call);
    api_.loop.run_for(seconds(1));
    CHECK(api_.service.watches().size() == 0, "{} watches outlive their calls", api_.service.watches().size());
    CHECK(api_.loop.timers() == 0, "{} timers outlive their calls", api_.loop.timers());
  }

 private:
  static Options small() {
    Options options;
    options.max_request_bytes = 4096;
    options.watch_buffer_bytes = 500;
    options.max_txn_operations = 8;
    options.access.hash_cost = auth::kMinCost;
    return options;
  }

  std::string message() { return wire::testing::expand(input_.bytes(input_.byte()), 160 << 10); }
  CallKey some_call() { return calls_[input_.byte() % calls_.size()]; }

  void step() {
    const uint8_t what = input_.byte();
    if (what < 100 || calls_.empty()) {
      const auto all = methods();
      calls_.push_back(api_.transport.open(all[input_.byte() % all.size()].path));
      return api_.transport.message(calls_.back(), message());
    }
    switch (what % 9) {
      case 0: return api_.transport.message(some_call(), message());
      case 1: return api_.transport.half_close(some_call());
      case 2: return api_.transport.cancel(some_call());
      case 3: api_.transport.take(some_call()); return;
      case 4: api_.loop.step(); return;
      case 5: return api_.loop.run_for(milliseconds(input_.byte() * 1000));
      case 6: gap(); return;
      case 7: api_.client.next_refusal = node::NotApplied{node::Refusal::Timeout, ""}; return;
      default: return api_.loop.run();
    }
  }

  void gap() {
    if (gap_) {
      api_.client.end_gap();
    } else {
      api_.client.begin_gap();
    }
    gap_ = !gap_;
  }

  FuzzInput input_;
  testing::TestApi api_;
  std::vector<CallKey> calls_;
  bool gap_ = false;
};

}  // namespace
}  // namespace witan::api::etcd

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::api::etcd::Program({reinterpret_cast<const char*>(data), size}).run();
  return 0;
}
