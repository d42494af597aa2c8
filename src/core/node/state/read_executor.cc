#include "core/node/state/read_executor.h"

#include <algorithm>
#include <memory>
#include <optional>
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

struct ReadExecutor::LongReading {
  ClientId client = 0;
  ReadRequest request;
  env::Reservation memory;
  // Reads one slice, and sets the memory of the results so far. Returns the reply at the end.
  Function<std::optional<store::Reply>(size_t& collected)> step;
};

void ReadExecutor::execute(const store::Store& store, ClientId client, ReadRequest request) {
  if (!has_reader(request)) return refuse(client, std::move(request), no_longer_needed());
  auto command = store::decode(request.command.view());
  CHECK(command.has_value(), "a read of this member cannot be decoded: {}", command.error().message);
  request.begun = loop_.now();
  prefixes_.add(request.begun, env::prefix_of(first_key_of(command->body)), 0);
  if (!store.permit(command->header.principals, time_.now(loop_)).allows(command->header, command->body)) {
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
  // A read that waits for memory keeps its first slice, which only has to show the size of the keys.
  constexpr size_t kSampleKeys = 64;
  const size_t most = long_work_.reservations().size() > 0 ? kSampleKeys : std::max(left, kSampleKeys);
  return std::max(std::min(most, slice_), store::ZnodeReader::kZnodeCost);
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
  const store::ReadSize size = reader.size();
  const bool is_large = size.expected > env::MemoryBudget::kSmall && !request.sender.is_member();
  if (over && (!is_large || request.options == nullptr)) return answer(client, std::move(request), finish(reader));
  if (request.options != nullptr && request.options->placed) {
    subscribers_.deliver(client, std::move(request.options->placed));
  }
  const auto read = std::make_shared<LongReading>(client, std::move(request));
  read->step = [this, over, finish, reader = std::move(reader)](size_t& collected) mutable {
    const bool is_complete = over || reader.step(later_slice_);
    collected = reader.size().collected;
    return is_complete ? std::optional(finish(reader)) : std::nullopt;
  };
  read->memory = std::make_shared<env::MemoryShare>(memory_);
  is_large ? reserve(read, size.expected) : proceed(read);
}

// All transactions count as one sender, because each has waited for its turn as a write.
void ReadExecutor::complete(std::shared_ptr<store::LateRanges> ranges, Done done, Function<void(Outcome)> deliver) {
  const auto shared = std::make_shared<Function<void(Outcome)>>(std::move(deliver));
  auto slice = [this, shared, ranges = std::move(ranges), done = std::move(done)]() mutable {
    const bool is_complete = ranges->step(later_slice_);
    if (!is_complete) return false;
    ranges->fill(done.reply);
    (*shared)(std::move(done));
    return true;
  };
  long_work_.add(std::move(slice), [shared] { (*shared)(Unknown{Unknown::Why::LeaderLost}); }, "transactions");
}

void ReadExecutor::reserve(const std::shared_ptr<LongReading>& read, size_t bytes) {
  auto start = [this, read](Result<env::Reservation> memory) {
    if (!memory) return refuse(read->client, std::move(read->request), refusal_of_wait(memory.error()));
    read->memory = std::move(*memory);
    proceed(read);
  };
  long_work_.reservations().add(read->request.sender.name,
                                {bytes, [read] { return has_reader(read->request); }, start});
}

void ReadExecutor::proceed(const std::shared_ptr<LongReading>& read) {
  long_work_.add([this, read] { return read_slice(*read); },
                 [this, read] { refuse(read->client, std::move(read->request), state_replaced()); },
                 read->request.sender.name);
}

bool ReadExecutor::read_slice(LongReading& read) {
  if (!has_reader(read.request)) {
    refuse(read.client, std::move(read.request), no_longer_needed());
    return true;
  }
  size_t collected = 0;
  std::optional<store::Reply> reply = read.step(collected);
  const bool fits = read.request.sender.is_member() || read.memory->grow_to(collected);
  if (!fits) {
    refuse(read.client, std::move(read.request), no_memory());
    return true;
  }
  if (!reply) return false;
  answer(read.client, std::move(read.request), std::move(*reply), std::move(read.memory));
  return true;
}

void ReadExecutor::answer(ClientId client, ReadRequest request, store::Reply reply, env::Reservation memory) {
  times_.read_ended(request.arrival, request.begun, request.command);
  subscribers_.deliver(
      client, ReadReply{std::move(request.done), Done{std::move(reply), raft_status_.term.value, std::move(memory)}});
}

void ReadExecutor::refuse(ClientId client, ReadRequest request, NotApplied why) {
  times_.read_ended(request.arrival, request.begun, request.command);
  subscribers_.deliver(client, ReadReply{std::move(request.done), std::unexpected(std::move(why))});
}

}  // namespace witan::node
