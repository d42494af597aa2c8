#include "recipes/mirror/promotion.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/coding.h"
#include "recipes/mirror/clusters.h"
#include "recipes/mirror/judgement.h"

namespace witan::mirror {
namespace {

// A success for a mistyped prefix would leave the real copy unprotected.
Error no_copy_at(const std::string& prefix, const std::vector<client::KeyValue>& records) {
  std::string others;
  for (const std::string& copy : copies_in(records)) {
    if (copy != prefix) others += (others.empty() ? "; it has copies at " : ", ") + quoted_key(copy);
  }
  return {Code::Invalid, fmt::format("the destination: no mirror has written to {}; check the cluster and the prefix{}",
                                     quoted_key(prefix), others)};
}

void end_copied_leases(client::Api& destination, const Promotion& promotion, client::Api::Done<Promotion> done) {
  if (promotion.last.lease == 0) return done(promotion);
  auto revoked = [promotion, done = std::move(done)](const Result<client::LeaseRevokeResponse>& response) mutable {
    if (!response && response.error().code != Code::NotFound) return done(described("destination", response.error()));
    done(promotion);
  };
  destination.revoke({.id = promotion.last.lease}, kRequestTimeout, std::move(revoked));
}

// `response` is that of witan.Mirrors/Promote. Returns Promotion::token_risk.
Result<std::string> token_risk_after(const Result<std::string>& response, const Checkpoint& last) {
  constexpr std::string_view kRemedy = "reset the highest token in each system that checks tokens";
  // etcd and earlier releases lack the call, and a cluster below feature level 14 rejects it in the same way.
  if (!response && response.error().code == Code::Invalid) {
    return fmt::format(
        "the destination cannot raise its revision ({}), so fencing tokens may be lower than in the "
        "source: {}",
        response.error().message, kRemedy);
  }
  if (!response) return described("destination", response.error());
  client::PutResponse raised;  // has the same header
  if (!client::decode(*response, raised)) return fail(Code::Unavailable, "the destination: the answer is incomplete");
  if (!last.is_ahead_of(raised.header.revision - 1)) return std::string();
  return fmt::format(
      "the source's revision is ahead of the destination's clock, so fencing tokens continue at {} and "
      "are lower than in the source: correct the clock and repeat the command, or {}",
      raised.header.revision, kRemedy);
}

void raise_revision(client::Api& destination, const std::string& prefix, const Checkpoint& last,
                    client::Api::Done<Promotion> done) {
  auto raised = [&destination, last, done = std::move(done)](const Result<std::string>& response) mutable {
    Result<std::string> risk = token_risk_after(response, last);
    if (!risk) return done(risk.error());
    end_copied_leases(destination, {.last = last, .token_risk = *std::move(risk)}, std::move(done));
  };
  std::string request;
  FieldWriter(request).bytes(1, checkpoint_key(prefix));
  // The call may be repeated like a read, because a second rise does no harm.
  destination.call("/witan.Mirrors/Promote", std::move(request), client::Api::Effect::Reads, kRequestTimeout,
                   std::move(raised));
}

// The time of the source's loss is unknown, so the wait begins now. An earlier promotion has waited already if it has
// ended the lease of the copy.
void await_source_leases(client::Api& destination, const PromotionOptions& options, const Checkpoint& last,
                         client::Api::Done<void> done) {
  if (!options.waits || last.lock_lifetime_s() == 0) return done(Result<>());
  auto wait = [&destination, log = options.log, ttl_s = last.lock_lifetime_s(),
               done = std::move(done)](const Result<client::LeaseKeepAliveResponse>& lease) mutable {
    if (!lease) return done(described("destination", lease.error()));
    if (lease->ttl == 0) return done(Result<>());
    log.info("waiting {} s, until the source's clients have lost their locks; --no-wait skips this if they are stopped",
             ttl_s);
    env::Loop& loop = destination.loop();
    loop.call_at(loop.now() + seconds(ttl_s), [done = std::move(done)]() mutable { done(Result<>()); });
  };
  if (last.lease == 0) return wait(client::LeaseKeepAliveResponse{.ttl = last.lock_lifetime_s()});
  destination.keep_alive({.id = last.lease}, kRequestTimeout, std::move(wait));
}

// The keys of the candidates are hexadecimal numbers, which sort before the fence.
client::RequestOp delete_candidates(const std::string& prefix) {
  return {client::DeleteRangeRequest{.key = election_name(prefix) + '/', .range_end = fence_key(prefix)}};
}

client::RequestOp put_fence(const std::string& prefix, uint64_t id) {
  return {client::PutRequest{.key = fence_key(prefix), .value = fmt::format("{:x}", id)}};
}

// Stops the writers of the `others`, one copy at a time: an elected mirror by the loss of its key, and a demotion by a
// new value of its fence. Each transaction also writes the own fence, which must be newer than their last checkpoint.
void depose(client::Api& destination, const std::string& prefix, uint64_t id, std::vector<CopyRecords> others,
            client::Api::Done<void> done) {
  if (others.empty()) return done(Result<>());
  const std::string other = others.back().prefix;
  others.pop_back();
  client::TxnRequest request{
      .compare = {client::Compare::create_revision(fence_key(other), client::CompareResult::Greater, 0)},
      .failure = {delete_candidates(other), delete_candidates(prefix), put_fence(prefix, id)},
      .use_reserve = true};
  request.success = request.failure;
  request.success.push_back(put_fence(other, id));
  auto next = [&destination, prefix, id, others = std::move(others),
               done = std::move(done)](const Result<client::TxnResponse>& response) mutable {
    response ? depose(destination, prefix, id, std::move(others), std::move(done)) : done(response.error());
  };
  destination.txn(request, kRequestTimeout, std::move(next));
}

// The records are read after the marks. So a mirror either has a key in this read, or inspects the copy after the
// marks.
void depose_overlapping(client::Api& destination, const std::string& prefix, uint64_t id, const Checkpoint& checkpoint,
                        client::Api::Done<Checkpoint> done) {
  client::Api::Done<void> finish = [checkpoint, done = std::move(done)](const Result<>& deposed) mutable {
    if (!deposed) return done(described("destination", deposed.error()));
    done(checkpoint);
  };
  auto on_read = [&destination, prefix, id,
                  finish = std::move(finish)](const Result<client::RangeResponse>& read) mutable {
    if (!read) return finish(read.error());
    depose(destination, prefix, id, Copies::around(prefix, read->kvs).overlapping, std::move(finish));
  };
  destination.range(records_range(), kRequestTimeout, std::move(on_read));
}

// `records` should have the checkpoint. A busy mirror changes the checkpoint before the transaction arrives. So both
// branches write the fence, and the second attempt meets no mirror.
void write_marks(client::Api& destination, const std::string& prefix, uint64_t id,
                 const std::vector<client::KeyValue>& records, client::Api::Done<Checkpoint> done) {
  const std::string key = checkpoint_key(prefix);
  const auto stored = std::ranges::find(records, key, &client::KeyValue::key);
  if (stored == records.end()) return done(no_copy_at(prefix, records));
  Result<Checkpoint> checkpoint = decode_checkpoint(stored->value);
  if (!checkpoint) return done(described("destination", checkpoint.error()));
  checkpoint->promoted = true;
  const client::RequestOp candidates = delete_candidates(prefix);
  const client::RequestOp fence = put_fence(prefix, id);
  const client::TxnRequest request{
      .compare = {client::Compare::mod_revision(key, client::CompareResult::Equal, stored->mod_revision)},
      .success = {{client::PutRequest{.key = key, .value = encode(*checkpoint)}}, candidates, fence},
      .failure = {{client::RangeRequest{.key = key}}, candidates, fence},
      .use_reserve = true};
  auto written = [&destination, prefix, id, checkpoint,
                  done = std::move(done)](const Result<client::TxnResponse>& response) mutable {
    if (!response) return done(described("destination", response.error()));
    if (response->succeeded) return depose_overlapping(destination, prefix, id, *checkpoint, std::move(done));
    if (response->range(0) == nullptr)
      return done(fail(Code::Unavailable, "the destination: the answer is incomplete"));
    write_marks(destination, prefix, id, response->range(0)->kvs, std::move(done));
  };
  destination.txn(request, kRequestTimeout, std::move(written));
}

}  // namespace

void promote(client::Api& destination, const PromotionOptions& options, client::Api::Done<Promotion> done) {
  auto fenced = [&destination, options, done = std::move(done)](const Result<Checkpoint>& last) mutable {
    if (!last) return done(last.error());
    auto raise = [&destination, prefix = options.prefix, last, done = std::move(done)](const Result<>& waited) mutable {
      waited ? raise_revision(destination, prefix, *last, std::move(done)) : done(waited.error());
    };
    await_source_leases(destination, options, *last, std::move(raise));
  };
  fence_copy(destination, options.prefix, options.id, std::move(fenced));
}

void fence_copy(client::Api& destination, const std::string& prefix, uint64_t id, client::Api::Done<Checkpoint> done) {
  auto mark = [&destination, prefix, id, done = std::move(done)](const Result<client::RangeResponse>& records) mutable {
    if (!records) return done(described("destination", records.error()));
    write_marks(destination, prefix, id, records->kvs, std::move(done));
  };
  destination.range(records_range(), kRequestTimeout, std::move(mark));
}

void remove_fence(client::Api& destination, const client::Compare& fence, Function<void(Result<>)> done) {
  const client::TxnRequest request{.compare = {fence}, .success = {{client::DeleteRangeRequest{.key = fence.key}}}};
  auto removed = [done = std::move(done)](const Result<client::TxnResponse>& response) mutable {
    if (!response) return done(described("destination", response.error()));
    if (!response->succeeded) return done(promoted_copy());
    done({});
  };
  destination.txn(request, kRequestTimeout, std::move(removed));
}

}  // namespace witan::mirror
