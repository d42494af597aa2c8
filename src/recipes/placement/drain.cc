#include "recipes/placement/drain.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::placement {
namespace {

constexpr Duration kDrainTimeout = seconds(5);
// A read only counts keys, which costs less than a watch of all transitions.
constexpr Duration kDrainPoll = milliseconds(50);

constexpr Duration kHoldersPoll = milliseconds(200);  // longer, because the read returns a page of values
constexpr int64_t kHoldersOfPage = 500;               // a few milliseconds of decoding

// The last two ranges are read only when the participant has no replica.
enum DrainRead : uint8_t {
  kDefinitionRead,
  kDrainRead,
  kMemberRead,
  kLiveRead,
  kOrdersRead,
  kReportsRead,
  kHoldersRead
};

client::RangeRequest count_keys(const std::string& prefix) {
  return {.key = prefix, .range_end = client::prefix_end(prefix), .count_only = true};
}

// Counts the partitions that name the holder. With `only_declared`, the entry must name a storage, too.
size_t count_held(const client::RangeResponse& page, const std::string& id, bool only_declared) {
  const auto is_counted = [&](const Holder& each) { return each.id == id && !(only_declared && each.storage.empty()); };
  return static_cast<size_t>(std::ranges::count_if(page.kvs, [&](const client::KeyValue& kv) {
    return std::ranges::any_of(decode<Holders>(kv.value).value_or(Holders()).current, is_counted);
  }));
}

}  // namespace

Drainer::Drainer(client::Api& api, Keys keys, std::string id, DrainRecord drain, Handlers handlers)
    : api_(api), keys_(std::move(keys)), id_(std::move(id)), drain_(drain), handlers_(std::move(handlers)),
      timer_(api.loop()) {
  read();
}

void Drainer::read() {
  std::vector<client::RangeRequest> ranges{{.key = keys_.definition()},   {.key = keys_.drain(id_)},
                                           {.key = keys_.member(id_)},    count_keys(keys_.live(id_) + "/"),
                                           count_keys(keys_.orders(id_)), count_keys(keys_.reports(id_))};
  if (next_holders_) {
    ranges.push_back(
        {.key = *next_holders_, .range_end = client::prefix_end(keys_.holders()), .limit = kHoldersOfPage});
  }
  read_together(api_, std::move(ranges), kDrainTimeout,
                guard_.wrap([this](const Result<Ranges>& results) { on_read(results); }));
}

void Drainer::on_read(const Result<Ranges>& ranges) {
  if (!ranges) return on_error(ranges.error());
  const auto count = [&](DrainRead which) { return (*ranges)[which].count; };
  const std::vector<client::KeyValue>& definition = (*ranges)[kDefinitionRead].kvs;
  const std::vector<client::KeyValue>& drain = (*ranges)[kDrainRead].kvs;
  if (definition.empty()) return handlers_.on_end(no_such_placement(keys_));
  if (restores_ != api_.restores()) {
    // The backup may be older than the drain, so the drain is written again.
    restores_ = api_.restores();
    begun_ = false;
    next_holders_.reset();
  }
  if (!begun_) {
    Result<Definition> decoded = decode<Definition>(definition[0].value);
    if (!decoded) return handlers_.on_end(unreadable_definition(keys_, decoded.error()));
    definition_ = *std::move(decoded);
  }
  was_live_ = was_live_ || count(kLiveRead) > 0;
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
  follow(*ranges);
}

// The controller's orders are conditional on the key of the drain, so only a holder gets a replica after a read that
// has found the key. After an outage, a participant has no replica but can have the only copy.
void Drainer::follow(const Ranges& ranges) {
  const auto replicas = static_cast<size_t>(std::max(ranges[kOrdersRead].count, ranges[kReportsRead].count));
  if (replicas > 0) {
    next_holders_.reset();
    report(replicas);
    return timer_.start(kDrainPoll, [this] { read(); });
  }
  if (!next_holders_) {
    next_holders_ = keys_.holders();
    return read();
  }
  // Nothing can be copied in a model without a standby. A participant that has stopped already is needed only if it has
  // declared data.
  if (definition_.model.has_standby()) {
    const client::RangeResponse& page = ranges[kHoldersRead];
    if (const size_t held = count_held(page, id_, !was_live_ && !definition_.is_strict()); held > 0) {
      report(held);
      return timer_.start(kHoldersPoll, [this] { read(); });
    }
    if (page.more && !page.kvs.empty()) {
      next_holders_ = page.kvs.back().key + '\0';
      return read();
    }
  }
  report(0);
  handlers_.on_end({});
}

void Drainer::report(size_t replicas) {
  if (replicas_ == replicas) return;
  replicas_ = replicas;
  handlers_.on_progress(replicas);
}

void Drainer::write(Revision definition, Revision over) {
  using client::Compare;
  const client::TxnRequest request{
      .compare = {Compare::create_revision(keys_.definition(), client::CompareResult::Equal, definition),
                  Compare::mod_revision(keys_.drain(id_), client::CompareResult::Equal, over)},
      .success = {{client::PutRequest{.key = keys_.drain(id_), .value = encode(drain_)}}},
      .use_reserve = true};
  api_.txn(request, kDrainTimeout, guard_.wrap([this](const Result<client::TxnResponse>& response) {
    response ? read() : on_error(response.error());
  }));
}

void Drainer::on_error(const Error& error) {
  if (!api_.resumption().waits(error, begun_ ? client::Life::Running : client::Life::Starting))
    return handlers_.on_end(error);
  timer_.start(api_.pause(backoff_), [this] { read(); });
}

}  // namespace witan::placement
