// Runs any request of witan.History. Its command must be valid, and must leave a state that a member can load.
#include <string>
#include <string_view>
#include "core/store/feature_level.h"
#include "core/store/snapshot.h"
#include "core/store/store.h"
#include "foundation/base/check.h"
#include "services/undo/changes.h"
#include "services/undo/planner.h"

namespace witan::undo {

namespace {

void apply_to(store::Store& store, const Blob& command) {
  store.apply(store.applied_index() + 1, store::decode(command.view()).value(), true);
}

void run(std::string_view input) {
  store::Store store;
  apply_to(store, store::encode_mark(store::kFeatureLevel));
  for (const char* const key :
       {"/a", "/a/b/c", "/witan/kv/a", "/q/state/tasks/1", "/q/data/1", "/c/state/history", "x"}) {
    apply_to(store, store::encode({.body = store::Put{.key = key, .value = R"({"format":1,"flags":1})"}}));
  }
  apply_to(store, store::encode({.body = store::DeleteRange{.range = {"/a/", "/r"}}}));
  apply_to(store, store::encode({.body = store::QuotaChange{"/", 4096, 64, true, 65536}}));
  apply_to(store, store::encode({.body = store::Compact{Revision(3)}}));

  const store::Past past(store);
  if (const auto moment = decode<Moment>(input)) (void)locate(past, *moment, {1000});
  if (const auto request = decode<ChangesRequest>(input)) (void)list_changes(past, *request);
  (void)decode<ChangesPage>(input);
  (void)decode<UndoPage>(input);
  const Result<UndoRequest> request = decode<UndoRequest>(input);
  const Result<Plan> plan = request ? plan_page(past, *request) : request.error();
  if (!plan) return;
  for (const PlannedWrite& write : plan->writes) {
    CHECK(write.state.key.starts_with(request->prefix) && !write.state.key.starts_with("/witan/"), "a foreign key");
  }
  apply_to(store, store::encode({.body = plan->command()}));
  std::string bytes;
  store::SnapshotEncoder(store).next(SIZE_MAX, bytes);
  store::SnapshotDecoder decoder;
  CHECK(decoder.feed(bytes) && decoder.finish(), "the state after an undo cannot be loaded");
}

}  // namespace

}  // namespace witan::undo

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::undo::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
