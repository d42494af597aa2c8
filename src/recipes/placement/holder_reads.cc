#include "recipes/placement/holder_reads.h"

#include <algorithm>
#include <utility>

#include "recipes/placement/records.h"

namespace witan::placement {
namespace {

constexpr size_t kPartitionsOfRead = 64;  // each takes two of the 128 operations that servers allow
constexpr Duration kHoldersTimeout = seconds(5);

}  // namespace

StoredHolders stored_holders(const client::RangeResponse& holders, const client::RangeResponse& owners,
                             Strictness strictness) {
  StoredHolders stored;
  bool is_tracked = strictness == Strictness::Strict;
  if (!owners.kvs.empty()) {
    IdList list = decode<IdList>(owners.kvs.front().value).value_or(IdList());
    is_tracked = is_tracked || list.tracks_holders;
    stored.owners = std::move(list.ids);
    stored.epoch = 1;  // A partition with owners is not new, unless a record says so.
  }
  if (holders.kvs.empty()) return stored;
  stored.modified = holders.kvs.front().mod_revision;
  Result<Holders> record = decode<Holders>(holders.kvs.front().value);
  if (!record) return stored;
  stored.epoch = is_tracked ? record->epoch : std::max(stored.epoch, record->epoch);
  if (is_tracked) stored.record = *std::move(record);
  return stored;
}

void read_together(client::Api& api, std::vector<client::RangeRequest> ranges, Duration timeout,
                   client::Api::Done<Ranges> done) {
  client::TxnRequest request;
  for (client::RangeRequest& range : ranges) request.success.push_back({std::move(range)});
  auto unpack = [count = ranges.size(), done = std::move(done)](const Result<client::TxnResponse>& response) mutable {
    if (!response) return done(response.error());
    Ranges results;
    for (size_t i = 0; i < count; ++i) {
      if (response->range(i) == nullptr) {
        return done(fail(Code::Corrupt, "the server's response does not fit the request"));
      }
      results.push_back(*response->range(i));
    }
    done(std::move(results));
  };
  api.txn(request, timeout, std::move(unpack));
}

HolderReads::HolderReads(client::Api& api, const Keys& keys, Strictness strictness)
    : api_(api), keys_(keys), strictness_(strictness), send_(api.loop(), [this] { send(); }) {}

void HolderReads::read(PartitionId partition, client::Api::Done<StoredHolders> done) {
  reads_.push_back({partition, std::move(done)});
  send_.schedule();
}

void HolderReads::send() {
  if (in_flight_ > 0 || reads_.empty()) return;
  in_flight_ = std::min(reads_.size(), kPartitionsOfRead);
  std::vector<client::RangeRequest> ranges;
  for (size_t i = 0; i < in_flight_; ++i) {
    ranges.push_back({.key = keys_.holders(reads_[i].partition)});
    ranges.push_back({.key = keys_.owners(reads_[i].partition)});
  }
  read_together(api_, std::move(ranges), kHoldersTimeout,
                guard_.wrap([this](const Result<Ranges>& results) { on_response(results); }));
}

void HolderReads::on_response(const Result<Ranges>& ranges) {
  for (size_t i = 0; i < in_flight_; ++i) {
    Read ended = std::move(reads_.front());
    reads_.pop_front();
    if (ranges) {
      ended.done(stored_holders((*ranges)[2 * i], (*ranges)[2 * i + 1], strictness_));
    } else {
      ended.done(ranges.error());
    }
  }
  in_flight_ = 0;
  send_.schedule();
}

}  // namespace witan::placement
