// HolderSet: runs the operations of a placement::HolderSet for the threads of a program.
#include "recipes/placement/holder_set.h"

#include <mutex>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/library/engine.h"
#include "client/library/holding_state.h"
#include "recipes/placement/library/conversions.h"
#include "witan/placement.h"

namespace witan {
namespace library {

class HolderSetState {
 public:
  HolderSetState(std::shared_ptr<Engine> engine, const std::string& name, int partition, Revision token)
      : engine_(std::move(engine)), keys_(placement_keys(name)), partition_(partition), token_(token) {}

  // Must be held during the other calls. Errors: Engine::refusal(); Invalid for wrong arguments of the constructor.
  Result<std::unique_lock<std::mutex>> lock() {
    if (auto refused = engine_->refusal()) return *std::move(refused);
    if (!keys_) return keys_.error();
    if (partition_ < 0) return fail(Code::Invalid, fmt::format("there is no partition {}", partition_));
    std::unique_lock held(mutex_);
    const auto partition = static_cast<placement::PartitionId>(partition_);
    if (!set_) set_.emplace(placement::PartitionQuery{*keys_, partition, engine_->timeout()}, token_);
    return held;
  }

  Result<std::vector<placement::LocatedHolder>> recipients() {
    if (!set_->recipients()) {
      TRY(wait<void>([&](client::Api& api, Done<void> done) { set_->refresh(api, std::move(done)); }));
    }
    return *set_->recipients();
  }
  Result<> admit(const placement::Ticket& ticket) {
    return wait<void>([&](client::Api& api, Done<void> done) { set_->admit(api, ticket, std::move(done)); });
  }
  Result<> remove(const std::string& id) {
    return wait<void>([&](client::Api& api, Done<void> done) { set_->remove(api, id, std::move(done)); });
  }
  Result<placement::HolderView> read() {
    return wait<placement::HolderView>(
        [&](client::Api& api, Done<placement::HolderView> done) { set_->read(api, std::move(done)); });
  }

 private:
  // Runs the operation on the loop, and turns a lost role into the error that is_lost() recognizes.
  template <class T, class Operation>
  Result<T> wait(Operation operation) {
    Result<T> result = engine_->wait<T>(std::move(operation));
    if (result || result.error().code != Code::NotLeader) return result;
    return holding_lost(
        {.key = fmt::format("the role of the primary of partition {} with the token {}", partition_, token_)});
  }

  const std::shared_ptr<Engine> engine_;
  const Result<placement::Keys> keys_;
  const int partition_;
  const Revision token_;
  std::mutex mutex_;
  std::optional<placement::HolderSet> set_;  // the loop uses the set only while a thread with the mutex waits
};

}  // namespace library

HolderSet::HolderSet(const Placement& placement, int partition, Revision fencing_token)
    : state_(std::make_shared<library::HolderSetState>(placement.engine_, placement.name_, partition, fencing_token)) {}

// All holders get the write before the first removal, so that a refused removal leaves no healthy holder behind.
Result<> HolderSet::replicate(const Callable<Result<>(const Holder&)>& send) const {
  const auto lock = TRY(state_->lock());
  const std::vector<placement::LocatedHolder> recipients = TRY(state_->recipients());
  std::vector<std::string> failed;
  for (const placement::LocatedHolder& each : recipients) {
    const Result<> sent = send(library::public_holder(each));
    if (!sent) failed.push_back(each.holder.id);
  }
  for (const std::string& id : failed) TRY(state_->remove(id));
  return {};
}

Result<> HolderSet::admit(std::string_view ticket) const {
  const placement::Ticket parsed = TRY(placement::parse_ticket(ticket));
  const auto lock = TRY(state_->lock());
  return state_->admit(parsed);
}

Result<> HolderSet::remove(const std::string& id) const {
  TRY(placement::check_id(id));
  const auto lock = TRY(state_->lock());
  return state_->remove(id);
}

Result<PartitionData> HolderSet::read() const {
  const auto lock = TRY(state_->lock());
  const placement::HolderView view = TRY(state_->read());
  return library::partition_data(*view.records.holders.record, view.holders);
}

}  // namespace witan
