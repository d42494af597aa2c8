#include "core/node/state/read_executor.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "foundation/base/check.h"

namespace witan::node {
namespace {

// Limits the first slices of all reads in one turn of the loop; further slices wait for a turn of their own. Many
// clients read at the same moment when they reconnect after a failure.
constexpr size_t kSlicesPerTurn = 4;
// Limit of a read that must be completed at once.
constexpr size_t kKeysAtOnce = Client::kZnodesAtOnce * store::ZnodeReader::kZnodeCost;

bool has_reader(const ReadRequest& request) {
  return request.options == nullptr || !request.options->wanted || !request.options->wanted->expired();
}

NotApplied no_longer_needed() { return {Refusal::Other, "the answer is no longer needed"}; }

}  // namespace

void ReadExecutor::execute(const store::Store& store, ClientId client, ReadRequest request) {
  if (!has_reader(request)) return refuse(client, std::move(request), no_longer_needed());
  auto command = store::decode(request.command.view());
  CHECK(command.has_value(), "a read of this member cannot be decoded: {}", command.error().message);
  request.begun = loop_.now();
  prefixes_.add(request.begun, env::prefix_of(first_key_of(command->body)), 0);
  if (store.access()->settings.enabled &&
      !store.permit(command->header.principals, loop_.wall()).allows(command->header, command->body)) {
    return answer(client, std::move(request),
                  {.revision = store.revision(), .failure = {.reason = store::Reason::PermissionDenied}});
  }
  if (const auto* range = std::get_if<store::Range>(&command->body)) {
    return read_range(store, client, std::move(request), *range);
  }
  // The readers refer to the bytes of the request, which lives as long as they do.
  if (auto* nodes = std::get_if<store::ZnodeReads>(&command->body)) {
    auto reader = store.start_znodes(std::move(*nodes), command->header.session, std::move(command->header.principals));
    return read_in_slices(client, std::move(request), std::move(reader),
                          [revision = store.revision()](store::ZnodeReader& done) {
                            return store::Reply{.revision = revision, .failure = {}, .result = done.finish()};
                          });
  }
  read_in_slices(client, std::move(request), store.start_txn(std::move(std::get<store::Txn>(command->body))),
                 [](store::TxnReader& done) { return done.finish(); });
}

void ReadExecutor::read_range(const store::Store& store, ClientId client, ReadRequest request,
                              const store::Range& range) {
  const auto failed = [&](const store::Failure& failure) {
    answer(client, std::move(request), store::Reply{.revision = store.revision(), .failure = failure, .result = {}});
  };
  const auto reply = [](store::RangeResult result) {
    const store::Revision revision = result.revision;
    return store::Reply{.revision = revision, .failure = {}, .result = std::move(result)};
  };
  if (range.range.single) {
    auto result = store.range(range);
    return result ? answer(client, std::move(request), reply(std::move(*result))) : failed(result.error());
  }
  auto reader = store.start_range(range);
  if (!reader) return failed(reader.error());
  read_in_slices(client, std::move(request), std::move(*reader),
                 [reply](store::RangeReader& done) { return reply(done.finish()); });
}

// A read without LongRead options is completed at once (Client::kZnodesAtOnce).
size_t ReadExecutor::first_slice_keys(const ReadRequest& request) const {
  if (request.options == nullptr) return std::max(kKeysAtOnce, slice_);
  const size_t turn = kSlicesPerTurn * slice_;
  const size_t left = turn - std::min(turn, first_slices_);
  return std::max(std::min(left, slice_), store::ZnodeReader::kZnodeCost);
}

void ReadExecutor::count_first_slice(size_t keys) {
  if (first_slices_ == 0 && keys > 0) loop_.post([this] { first_slices_ = 0; });
  first_slices_ += keys;
}

// A short read ends after its first slice. A long read continues at its own revision while writes are applied.
template <class Reader, class Finish>
void ReadExecutor::read_in_slices(ClientId client, ReadRequest request, Reader reader, Finish finish) {
  const size_t given = first_slice_keys(request);
  size_t left = given;
  const bool over = reader.advance(left);
  count_first_slice(given - left);
  if (over) return answer(client, std::move(request), finish(reader));
  if (request.options != nullptr && request.options->placed) {
    subscribers_.deliver(client, std::move(request.options->placed));
  }
  auto shared = std::make_shared<ReadRequest>(std::move(request));
  long_work_.add(
      [this, client, shared, reader = std::move(reader), finish]() mutable {
        if (!has_reader(*shared)) {
          refuse(client, std::move(*shared), no_longer_needed());
          return true;
        }
        if (!reader.step(slice_)) return false;
        answer(client, std::move(*shared), finish(reader));
        return true;
      },
      [this, client, shared] { refuse(client, std::move(*shared), state_replaced()); });
}

void ReadExecutor::answer(ClientId client, ReadRequest request, store::Reply reply) {
  times_.read_ended(request.arrival, request.begun, request.command);
  subscribers_.deliver(client, ReadReply{std::move(request.done), Done{std::move(reply), raft_status_.term.value}});
}

void ReadExecutor::refuse(ClientId client, ReadRequest request, NotApplied why) {
  times_.read_ended(request.arrival, request.begun, request.command);
  subscribers_.deliver(client, ReadReply{std::move(request.done), std::unexpected(std::move(why))});
}

}  // namespace witan::node
