#include "recipes/placement/holder_set.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::placement {
namespace {

// Returns the storage of the ticket's replica. Errors: Refused if the ticket is out of date.
Result<std::string> storage_of(const Ticket& ticket, const client::RangeResponse& order,
                               const client::RangeResponse& registrations) {
  const auto own = std::ranges::find(registrations.kvs, ticket.replica.number, &client::KeyValue::create_revision);
  if (own == registrations.kvs.end() || order.kvs.empty() || order.kvs.front().mod_revision != ticket.order) {
    return fail(Code::Refused, fmt::format("{} was not admitted, because it has restarted or has another order by now; "
                                           "its next transition up has a new ticket",
                                           ticket.replica.id));
  }
  return TRY(decode<Profile>(own->value)).storage;
}

// Requires HolderSet::check_role().
const std::string& primary_of(const PartitionRecords& records) { return records.slots.front().value; }

}  // namespace

HolderSet::HolderSet(PartitionQuery query, Revision token) : query_(std::move(query)), token_(token) {}

Result<> HolderSet::check_role(const PartitionRecords& records) const {
  if (!records.definition.is_strict()) {
    return fail(Code::Invalid, fmt::format("the placement {} is not strict, so its controller maintains the holders",
                                           query_.keys.name()));
  }
  if (records.slots.empty() || records.slots.front().create_revision != token_) {
    return fail(Code::NotLeader, fmt::format("{} is not the token of the primary", token_));
  }
  if (records.holders.record) return {};
  return fail(Code::Unavailable, fmt::format("the key {} is missing or unreadable: try again when a controller has "
                                             "repaired it",
                                             query_.keys.holders(query_.partition)));
}

// ---- Reading ------------------------------------------------------------------------------------

void HolderSet::read(client::Api& api, client::Api::Done<HolderView> done) {
  recipients_.reset();
  auto on_view = [this, done = std::move(done)](Result<HolderView> view) mutable {
    if (!view) return done(view.error());
    if (const Result<> valid = check_role(view->records); !valid) return done(valid.error());
    done(std::move(view));
  };
  look_up_holders(api, query_, guard_.wrap(std::move(on_view)));
}

// A read alone cannot resolve an admission in doubt (HoldersTest.LateAdmissionCannotFollowAWriteWithoutTheReplica):
//   1. The admission of b times out, but is still on its way.
//   2. The primary reads the holders without b, and acknowledges a write without b.
//   3. The admission commits, so b is a holder that lacks the write.
// A rewrite of the record makes step 3 fail.
void HolderSet::refresh(client::Api& api, Done done) {
  if (!admission_in_doubt_) return read_recipients(api, std::move(done));
  auto on_rewritten = [this, &api, done = std::move(done)](const Result<>& rewritten) mutable {
    if (!rewritten) return done(rewritten);
    read_recipients(api, std::move(done));
  };
  begin(api, {.done = std::move(on_rewritten)});
}

void HolderSet::read_recipients(client::Api& api, Done done) {
  read(api, [this, done = std::move(done)](Result<HolderView> view) mutable {
    if (!view) return done(view.error());
    const int64_t minimum = view->records.definition.min_holders;
    if (std::ssize(view->holders) < minimum) {
      return done(fail(Code::Refused, fmt::format("partition {} has {} of the {} holders that a write needs: try again "
                                                  "when another replica has copied the data",
                                                  query_.partition, view->holders.size(), minimum)));
    }
    std::erase_if(view->holders,
                  [&](const LocatedHolder& each) { return each.holder.id == primary_of(view->records); });
    recipients_ = std::move(view->holders);
    done(Result<>());
  });
}

// ---- Changes ------------------------------------------------------------------------------------

void HolderSet::admit(client::Api& api, const Ticket& ticket, Done done) {
  begin(api, {.admitted = ticket, .done = std::move(done)});
}

void HolderSet::remove(client::Api& api, const std::string& id, Done done) {
  begin(api, {.removed = id, .done = std::move(done)});
}

void HolderSet::begin(client::Api& api, Change change) {
  recipients_.reset();
  if (!change.admitted) return read_record(api, std::move(change));
  const Incarnation& replica = change.admitted->replica;
  std::vector<client::RangeRequest> ranges{{.key = query_.keys.order(replica, query_.partition)},
                                           keys_below(query_.keys.live(replica.id) + "/")};
  auto on_read = [this, &api, change = std::move(change)](const Result<Ranges>& results) mutable {
    if (!results) return change.done(results.error());
    const Result<std::string> storage = storage_of(*change.admitted, results->front(), results->back());
    if (!storage) return change.done(storage.error());
    change.storage = *storage;
    read_record(api, std::move(change));
  };
  read_together(api, std::move(ranges), query_.timeout, guard_.wrap(std::move(on_read)));
}

void HolderSet::read_record(client::Api& api, Change change) {
  auto on_read = [this, &api, change = std::move(change)](const Result<PartitionRecords>& records) mutable {
    if (!records) return change.done(records.error());
    commit(api, std::move(change), *records);
  };
  read_partition(api, query_, guard_.wrap(std::move(on_read)));
}

Result<Holders> HolderSet::apply(const Change& change, const PartitionRecords& records) const {
  TRY(check_role(records));
  Holders holders = *records.holders.record;
  if (change.admitted) {
    const std::string& id = change.admitted->replica.id;
    if (!holders.has_room_for(id)) {
      return fail(Code::Exhausted, fmt::format("partition {} has {} holders: remove an absent holder first",
                                               query_.partition, kMaxHolders));
    }
    if (holders.versions && holders.versions->is_skipped({id, change.storage})) {
      return fail(Code::Refused, fmt::format("{} was not admitted, because its version has not been compared", id));
    }
    holders.admit({id, change.storage});
    if (holders.versions) holders.versions->confirmed[id] = change.admitted->replica.number;
  }
  if (!holders.has_id(change.removed)) return holders;
  if (change.removed == primary_of(records)) return fail(Code::Invalid, "the primary cannot remove itself");
  if (std::ssize(holders.current) <= records.definition.min_holders) {
    return fail(Code::Refused,
                fmt::format("{} stays a holder, because partition {} needs {} holders: try again when it "
                            "has returned, or when another replica has copied the data",
                            change.removed, query_.partition, records.definition.min_holders));
  }
  holders.remove(change.removed);
  return holders;
}

void HolderSet::commit(client::Api& api, Change change, const PartitionRecords& records) {
  using client::Compare;
  constexpr auto kEqual = client::CompareResult::Equal;
  const Result<Holders> next = apply(change, records);
  if (!next) return change.done(next.error());
  const std::string key = query_.keys.holders(query_.partition);
  client::TxnRequest request{
      .compare = {Compare::create_revision(records.slots.front().key, kEqual, token_),
                  Compare::mod_revision(key, kEqual, records.holders.modified),
                  Compare::mod_revision(query_.keys.definition(), kEqual, records.definition_modified)},
      .success = {{client::PutRequest{.key = key, .value = encode(*next)}}},
      .use_reserve = true};
  if (change.admitted) {
    const std::string order = query_.keys.order(change.admitted->replica, query_.partition);
    request.compare.push_back(Compare::mod_revision(order, kEqual, change.admitted->order));
  }
  auto on_response = [this, &api, change = std::move(change)](const Result<client::TxnResponse>& response) mutable {
    if (!response) {
      const Code code = response.error().code;
      if (change.admitted && (code == Code::Unknown || code == Code::Timeout)) admission_in_doubt_ = true;
      return change.done(response.error());
    }
    if (!response->succeeded) return begin(api, std::move(change));
    admission_in_doubt_ = false;
    change.done(Result<>());
  };
  api.txn(request, query_.timeout, guard_.wrap(std::move(on_response)));
}

}  // namespace witan::placement
