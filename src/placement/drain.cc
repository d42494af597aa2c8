#include "placement/drain.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::placement {
namespace {

constexpr Duration kDrainTimeout = seconds(5);
// A read only counts keys, which costs less than a watch of all transitions.
constexpr Duration kDrainPoll = milliseconds(50);

enum DrainRead : uint8_t { kDefinitionRead, kDrainRead, kMemberRead, kLiveRead, kOrdersRead, kReportsRead };

client::RequestOp count_keys(const std::string& prefix) {
  return {client::RangeRequest{.key = prefix, .range_end = client::prefix_end(prefix), .count_only = true}};
}

}  // namespace

Drainer::Drainer(client::Api& api, Keys keys, std::string id, DrainRecord drain, Handlers handlers)
    : api_(api), keys_(std::move(keys)), id_(std::move(id)), drain_(drain), handlers_(std::move(handlers)),
      timer_(api.loop()) {
  read();
}

void Drainer::read() {
  client::TxnRequest request;
  for (const std::string& key : {keys_.definition(), keys_.drain(id_), keys_.member(id_)}) {
    request.success.push_back({client::RangeRequest{.key = key}});
  }
  for (const std::string& prefix : {keys_.live(id_) + "/", keys_.orders(id_), keys_.reports(id_)}) {
    request.success.push_back(count_keys(prefix));
  }
  api_.txn(request, kDrainTimeout,
           guard_.wrap([this](const Result<client::TxnResponse>& response) { on_read(response); }));
}

// The controller's orders are conditional on the key of the drain, so no order follows a read that has found the key.
void Drainer::on_read(const Result<client::TxnResponse>& response) {
  if (!response) return on_error(response.error());
  for (size_t i = kDefinitionRead; i <= kReportsRead; ++i) {
    if (response->range(i) == nullptr)
      return on_error({Code::Corrupt, "the server's response does not fit the request"});
  }
  const auto count = [&](DrainRead which) { return static_cast<size_t>(response->range(which)->count); };
  const std::vector<client::KeyValue>& definition = response->range(kDefinitionRead)->kvs;
  const std::vector<client::KeyValue>& drain = response->range(kDrainRead)->kvs;
  if (definition.empty()) return handlers_.on_end(no_such_placement(keys_));
  if (const auto read = decode<Definition>(definition[0].value); !read && !begun_) {
    return handlers_.on_end(unreadable_definition(keys_, read.error()));
  }
  const Result<DrainRecord> stored = decode<DrainRecord>(drain.empty() ? "" : drain[0].value);
  if (begun_ && !stored)
    return handlers_.on_end(fail(Code::Refused, fmt::format("{} was enabled during the drain", id_)));
  if (!begun_ && (!stored || *stored != drain_)) {
    if (drain.empty() && count(kMemberRead) + count(kLiveRead) == 0)
      return handlers_.on_end(no_such_participant(keys_, id_));
    return write(definition[0].create_revision, drain.empty() ? 0 : drain[0].mod_revision);
  }
  begun_ = true;
  backoff_.reset();
  const size_t replicas = std::max(count(kOrdersRead), count(kReportsRead));
  if (std::exchange(replicas_, replicas) != replicas) handlers_.on_progress(replicas);
  replicas == 0 ? handlers_.on_end({}) : timer_.start(kDrainPoll, [this] { read(); });
}

void Drainer::write(Revision definition, Revision over) {
  using client::Compare;
  const client::TxnRequest request{
      .compare = {Compare::create_revision(keys_.definition(), client::CompareResult::Equal, definition),
                  Compare::mod_revision(keys_.drain(id_), client::CompareResult::Equal, over)},
      .success = {{client::PutRequest{.key = keys_.drain(id_), .value = encode(drain_)}}}};
  api_.txn(request, kDrainTimeout, guard_.wrap([this](const Result<client::TxnResponse>& response) {
    response ? read() : on_error(response.error());
  }));
}

void Drainer::on_error(const Error& error) {
  if (error.code != Code::Unavailable && error.code != Code::Unknown) return handlers_.on_end(error);
  timer_.start(api_.pause(backoff_), [this] { read(); });
}

}  // namespace witan::placement
