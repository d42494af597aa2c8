#include "recipes/placement/library/data_transition.h"

#include <array>
#include <condition_variable>
#include <mutex>
#include <utility>

#include "client/library/resumption_of.h"
#include "recipes/placement/library/conversions.h"

namespace witan {
namespace library {
namespace {

static_assert(static_cast<int>(DataOrigin::NewEpoch) == static_cast<int>(placement::Origin::NewEpoch));

constexpr Duration kLookUpAgainAfter = milliseconds(200);

Result<placement::HolderView> await_holders(Engine& engine, const placement::PartitionQuery& query,
                                            const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any pause;
  while (true) {
    Result<placement::HolderView> view = engine.wait<placement::HolderView>(
        [&](client::Api& api, Done<placement::HolderView> done) { look_up_holders(api, query, std::move(done)); });
    if (view || engine.refusal() || !resumption_of(engine).waits(view.error(), client::Life::Running)) return view;
    pause.wait_for(lock, stop, kLookUpAgainAfter, [] { return false; });
    if (stop.stop_requested()) return view;
  }
}

}  // namespace

Result<TransitionData> read_transition_data(Engine& engine, const placement::Keys& keys, const placement::Hop& hop,
                                            const placement::Holder& self, const std::stop_token& stop) {
  if (!hop.ascent) return TransitionData();
  const Result<placement::HolderView> view =
      await_holders(engine, {keys, hop.partition, engine.timeout(), hop.ascent->definition}, stop);
  if (!view) return fail(view.error().code, "the holders could not be read: " + view.error().message);
  const placement::HopData found = describe_ascent(*hop.ascent, self, *view);
  TransitionData data{.origin = static_cast<DataOrigin>(found.origin),
                      .epoch = found.epoch,
                      .held_epoch = found.held_epoch,
                      .ticket = ticket_text(hop.ascent->ticket)};
  for (const placement::LocatedHolder& each : found.online) data.online_holders.push_back(public_holder(each));
  return data;
}

}  // namespace library

std::string_view data_origin_name(DataOrigin origin) {
  constexpr std::array<std::string_view, 5> kNames = {"none", "own", "copy", "new-partition", "new-epoch"};
  return kNames[static_cast<size_t>(origin)];
}

DataTransition::DataTransition(Transition transition, std::shared_ptr<const library::TransitionData> data)
    : Transition(std::move(transition)), data_(std::move(data)) {}

DataOrigin DataTransition::origin() const { return data_->origin; }
int64_t DataTransition::epoch() const { return data_->epoch; }
int64_t DataTransition::held_epoch() const { return data_->held_epoch; }
const std::vector<Holder>& DataTransition::online_holders() const { return data_->online_holders; }
const std::string& DataTransition::ticket() const { return data_->ticket; }

const Holder* DataTransition::primary() const {
  const std::vector<Holder>& online = data_->online_holders;
  return !online.empty() && online.front().primary ? &online.front() : nullptr;
}

}  // namespace witan
