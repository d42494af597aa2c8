#include "recipes/mirror/inspection.h"

#include <utility>

#include <fmt/format.h>

#include "recipes/mirror/promotion.h"

namespace witan::mirror {
namespace {

// The positions of the reads in the transaction.
enum InspectedRange : uint8_t { kCheckpointRange, kElectionRange, kFirstKeyRange, kLaterKeyRange, kInspectedRanges };

client::TxnRequest inspection_request(const std::string& prefix) {
  const client::RangeRequest election = range_of(election_name(prefix) + '/');
  const auto [first, later] = first_key_requests(prefix);
  return {.success = {{client::RangeRequest{.key = checkpoint_key(prefix)}}, {election}, {first}, {later}}};
}

Result<Inspection> inspection_of(const client::TxnResponse& response, const std::string& prefix) {
  for (size_t index = 0; index < kInspectedRanges; ++index) {
    if (response.range(index) == nullptr) return fail(Code::Unavailable, "the answer is incomplete");
  }
  Inspection found{.destination_id = response.header.cluster_id,
                   .destination_revision = response.header.revision,
                   .mirrors = response.range(kElectionRange)->count};
  for (const client::KeyValue& candidate : response.range(kElectionRange)->kvs) {
    if (candidate.key == fence_key(prefix)) found.fence = candidate;
  }
  const std::vector<client::KeyValue>& stored = response.range(kCheckpointRange)->kvs;
  if (!stored.empty()) found.stored = stored.front();
  for (const size_t index : {kFirstKeyRange, kLaterKeyRange}) {
    const std::vector<client::KeyValue>& keys = response.range(index)->kvs;
    if (keys.empty() || keys.front().key.starts_with(kOwnKeys)) continue;
    found.first_key = keys.front().key;
    break;
  }
  return found;
}

}  // namespace

std::array<client::RangeRequest, 2> first_key_requests(const std::string& prefix) {
  client::RangeRequest first = range_of(prefix);
  first.keys_only = true;
  first.limit = 1;
  // The keys below /witan/ are not copied, so the first key after them is read, too.
  client::RangeRequest later = first;
  if (kOwnKeys.starts_with(prefix)) later.key = client::prefix_end(kOwnKeys);
  return {first, later};
}

Error lost_source() {
  return {Code::Invalid,
          "the destination: its keys are newer than the source, which was restored, has lost its data or is another "
          "cluster; save what you need from the copy, and then use --overwrite once"};
}

Result<Checkpoint> Inspection::own_checkpoint(const Prefixes& prefixes) const {
  if (fence) return promoted_copy();
  if (stored.mod_revision == 0) {
    if (!first_key) return Checkpoint{.cluster = source.cluster_id, .prefix = prefixes.source};
    return fail(Code::Invalid, fmt::format("the destination: it has keys such as {}, which no mirror has written; use "
                                           "a narrower prefix, another --to-prefix, or --overwrite (in a failback: "
                                           "--demote), which deletes all keys that the source lacks",
                                           quoted_key(*first_key)));
  }
  Result<Checkpoint> found = decode_checkpoint(stored.value);
  if (!found) return described("destination", found.error());
  if (found->promoted) return promoted_copy();
  if (found->cluster == kLostSource) return lost_source();
  if (found->cluster == source.cluster_id && found->prefix == prefixes.source) return found;
  return fail(Code::Invalid,
              fmt::format("the destination: its keys are a copy of {} in the cluster {:x}, and not of {} in the "
                          "cluster {:x}; correct the command, or use --overwrite to replace them",
                          quoted_key(found->prefix), found->cluster, quoted_key(prefixes.source), source.cluster_id));
}

Result<Checkpoint> Inspection::continuable_checkpoint(const Prefixes& prefixes) const {
  Result<Checkpoint> found = own_checkpoint(prefixes);
  if (found && found->is_ahead_of(source.revision)) return lost_source();
  return found;
}

void inspect(const Clusters& clusters, client::Api::Done<Inspection> done) {
  const Instant begun = clusters.loop().now();
  auto on_destination = [clusters, begun, done = std::move(done)](const Result<client::TxnResponse>& response) mutable {
    if (!response) return done(described("destination", response.error()));
    Result<Inspection> found = inspection_of(*response, clusters.prefixes.destination);
    if (!found) return done(described("destination", found.error()));
    found->begun = begun;
    clusters.read_source(
        [found = std::move(found), done = std::move(done)](const Result<client::ResponseHeader>& source) mutable {
          if (!source) return done(source.error());
          found->source = *source;
          done(std::move(found));
        });
  };
  clusters.destination.txn(inspection_request(clusters.prefixes.destination), kRequestTimeout,
                           std::move(on_destination));
}

}  // namespace witan::mirror
