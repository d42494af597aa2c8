#include "api/etcd/long_answer.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace witan::api::etcd {
namespace {

// Limits of one turn. A small request needs several turns of the loop, and waits for a piece in each.
constexpr size_t kKeysAtOnce = 256;
constexpr size_t kBytesAtOnce = size_t{2} << 20;

// A list of keys somewhere in a result.
struct KeyList {
  std::vector<store::KeyVersion>* items;
  char tag;
  bool with_values;
};

bool is_short(std::span<const KeyList> lists) {
  size_t bytes = 0;
  return std::ranges::all_of(lists, [&](const KeyList& list) {
    return list.items->size() <= 4 * kKeysAtOnce &&
           (bytes += memory_of_keys(*list.items, list.with_values)) <= env::MemoryBudget::kSmall;
  });
}

// Lists the ranges that can return several keys.
void list_ranges(store::Txn& txn, std::vector<store::Range*>& ranges) {
  for (auto* branch : {&txn.success, &txn.failure}) {
    for (store::Operation& operation : *branch) {
      auto* const range = std::get_if<store::Range>(&operation.what);
      if (range != nullptr && !range->range.single && !range->count_only && range->limit != 1) ranges.push_back(range);
      if (auto* nested = std::get_if<store::Txn>(&operation.what)) list_ranges(*nested, ranges);
    }
  }
}

// Lists the keys in the order in which put_txn_body() encodes them.
void list_keys(store::TxnResult& result, const TxnShape& shape, std::vector<KeyList>& lists) {
  const std::vector<OperationShape>& taken = result.succeeded ? shape.success : shape.failure;
  for (size_t i = 0; i < result.results.size(); ++i) {
    const OperationShape* const of = i < taken.size() ? &taken[i] : nullptr;
    auto& what = result.results[i].what;
    if (auto* range = std::get_if<store::RangeResult>(&what)) {
      lists.push_back({&range->items, kRangeKeys, of == nullptr || !of->keys_only});
    } else if (auto* deleted = std::get_if<store::DeleteResult>(&what)) {
      lists.push_back({&deleted->previous, kDeletedKeys, true});
    } else if (auto* nested = std::get_if<store::TxnResult>(&what)) {
      list_keys(*nested, of != nullptr ? of->nested : TxnShape{}, lists);
    }
  }
}

class LongAnswer {
 public:
  // Encodes the reply around the encoded keys. Owns the result that `lists` point into.
  using Respond = Function<Chain(EncodedKeys&)>;

  // Without `refusal`, the reply may exceed the memory for answers.
  LongAnswer(Service& service, CallKey call, std::vector<KeyList> lists, Respond respond, std::optional<Error> refusal)
      : service_(service), call_(call), wanted_(service.transport().wanted(call)), lists_(std::move(lists)),
        respond_(std::move(respond)), refusal_(refusal), share_(service.options().memory, env::MemoryUse::Answers) {}

  void take(env::MemoryShare& reserved) { share_.take(reserved); }

  // Encodes one piece. Returns true when the call is answered.
  bool encode_next() {
    if (wanted_ && wanted_->expired()) {
      service_.fail(call_, {wire::GrpcStatus::Cancelled, "nobody waits for the answer any more"});
      return true;
    }
    const bool complete = encode_piece();
    if (!share_.grow_to(memory_) && refusal_) {
      service_.fail(call_, *refusal_);
      return true;
    }
    if (!complete) return false;
    Chain reply = respond_(encoded_);
    if (reply.size() > kMaxAnswer && refusal_ == Error::AppliedWithoutAnswer) {
      service_.fail(call_, Error::AppliedWithoutAnswer);
      return true;
    }
    service_.transport().hold(call_, share_);
    service_.transport().reply(call_, std::move(reply));
    return true;
  }

 private:
  // Starts to load a later item, which another core has collected.
  void prefetch(std::span<const store::KeyVersion> items) const {
    constexpr size_t kAhead = 8;
    if (next_ + kAhead >= items.size()) return;
    __builtin_prefetch(items[next_ + kAhead].key.data(), 1);
    __builtin_prefetch(items[next_ + kAhead].version.get(), 1);
  }

  // Returns true at the end. Frees each key after encoding it, because freeing all keys at once would take long.
  bool encode_piece() {
    size_t keys = 0;
    size_t bytes = 0;
    for (; list_ < lists_.size(); ++list_, next_ = 0) {
      const KeyList& list = lists_[list_];
      encoded_.resize(list_ + 1);
      for (; next_ < list.items->size(); ++next_) {
        if (keys == kKeysAtOnce || bytes >= kBytesAtOnce) return false;
        prefetch(*list.items);
        store::KeyVersion& item = (*list.items)[next_];
        const size_t before = encoded_.back().size();
        put_keys(encoded_.back(), list.tag, {&item, 1}, list.with_values);
        memory_ += memory_of_keys({&item, 1}, list.with_values);
        item = {};
        ++keys;
        bytes += encoded_.back().size() - before;
      }
    }
    return true;
  }

  Service& service_;
  const CallKey call_;
  const std::optional<std::weak_ptr<const void>> wanted_;
  const std::vector<KeyList> lists_;
  Respond respond_;
  const std::optional<Error> refusal_;
  env::MemoryShare share_;
  EncodedKeys encoded_;
  size_t memory_ = 0;  // of encoded_
  size_t list_ = 0;    // index of the list that is being encoded
  size_t next_ = 0;    // index of its next key
};

// `list(result, lists)` lists the keys of the result. `respond(result, encoded)` encodes the reply.
template <class Result, class List, class Respond>
void answer_in_turns(Service& service, CallKey call, Result result, List list, Respond respond,
                     std::optional<Error> refusal, const env::Reservation& reserved) {
  auto kept = std::make_unique<Result>(std::move(result));
  std::vector<KeyList> lists;
  list(*kept, lists);
  auto answer = std::make_unique<LongAnswer>(
      service, call, std::move(lists),
      [kept = std::move(kept), respond = std::move(respond)](EncodedKeys& encoded) { return respond(*kept, &encoded); },
      refusal);
  if (reserved != nullptr) answer->take(*reserved);
  const std::string_view user = service.transport().subject(call);
  service.turns().add([answer = std::move(answer)] { return answer->encode_next(); }, {},
                      user.empty() ? service.transport().remote(call) : user);
}

}  // namespace

size_t limit_ranges(store::Txn& txn, const env::MemoryBudget& memory) {
  std::vector<store::Range*> ranges;
  list_ranges(txn, ranges);
  if (ranges.size() < 2) return SIZE_MAX;
  // The factor 2 allows for the spare capacity of a vector.
  const size_t most = std::max<size_t>(1, memory.capacity() / (2 * sizeof(store::KeyVersion)) / ranges.size());
  for (store::Range* range : ranges) {
    if (range->limit <= 0 || std::cmp_greater(range->limit, most)) range->limit = static_cast<int64_t>(most + 1);
  }
  return most;
}

void reply_range(Service& service, CallKey call, const Header& header, store::RangeResult result, bool keys_only,
                 const env::Reservation& reserved, std::string further_fields) {
  const auto respond = [header, keys_only, further = std::move(further_fields)](const store::RangeResult& range,
                                                                                EncodedKeys* encoded) {
    Chain response = range_response(header, range, keys_only, encoded);
    if (!further.empty()) response.append(std::string_view(further));
    return response;
  };
  const KeyList keys{&result.items, kRangeKeys, !keys_only};
  if (is_short({&keys, 1})) return service.transport().reply(call, respond(result, nullptr));
  const auto list = [keys_only](store::RangeResult& range, std::vector<KeyList>& lists) {
    lists.push_back({&range.items, kRangeKeys, !keys_only});
  };
  answer_in_turns(service, call, std::move(result), list, respond, Error::NoAnswerMemory, reserved);
}

void reply_delete(Service& service, CallKey call, const Header& header, store::DeleteResult result,
                  const env::Reservation& reserved) {
  const auto respond = [header](const store::DeleteResult& deleted, EncodedKeys* encoded) {
    return delete_response(header, deleted, encoded);
  };
  const KeyList keys{&result.previous, kDeletedKeys, true};
  if (is_short({&keys, 1})) return service.transport().reply(call, respond(result, nullptr));
  const auto list = [](store::DeleteResult& deleted, std::vector<KeyList>& lists) {
    lists.push_back({&deleted.previous, kDeletedKeys, true});
  };
  answer_in_turns(service, call, std::move(result), list, respond, std::nullopt, reserved);
}

void reply_txn(Service& service, CallKey call, const Header& header, store::TxnResult result, TxnShape shape,
               TxnLimits limits, const env::Reservation& reserved) {
  std::vector<KeyList> lists;
  list_keys(result, shape, lists);
  const auto is_cut = [&](const KeyList& list) {
    return list.tag == kRangeKeys && list.items->size() > limits.range_keys;
  };
  if (std::ranges::any_of(lists, is_cut)) return service.fail(call, limits.refusal);
  if (is_short(lists)) return service.transport().reply(call, txn_response(header, result, shape));
  const auto kept = std::make_shared<const TxnShape>(std::move(shape));
  answer_in_turns(
      service, call, std::move(result),
      [kept](store::TxnResult& txn, std::vector<KeyList>& found) { list_keys(txn, *kept, found); },
      [header, kept](const store::TxnResult& txn, EncodedKeys* encoded) {
        return txn_response(header, txn, *kept, encoded);
      },
      limits.refusal, reserved);
}

}  // namespace witan::api::etcd
