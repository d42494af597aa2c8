#include "recipes/mirror/inspection.h"

#include <array>
#include <utility>

#include "client/connection/error_kind.h"

namespace witan::mirror {
namespace {

// The positions of the reads in the transaction.
enum InspectedRange : uint8_t { kRecordsRange, kFirstKeyRange, kLaterKeyRange, kInspectedRanges };

Result<Inspection> inspection_of(const client::TxnResponse& response, const std::string& prefix) {
  for (size_t index = 0; index < kInspectedRanges; ++index) {
    if (response.range(index) == nullptr) return fail(Code::Unavailable, "the answer is incomplete");
  }
  Inspection found{.destination_id = response.header.cluster_id,
                   .destination_revision = response.header.revision,
                   .copies = Copies::around(prefix, response.range(kRecordsRange)->kvs)};
  for (const size_t index : {kFirstKeyRange, kLaterKeyRange}) {
    const std::vector<client::KeyValue>& keys = response.range(index)->kvs;
    if (keys.empty() || keys.front().key.starts_with(kOwnKeys)) continue;
    found.first_key = keys.front().key;
    break;
  }
  return found;
}

// Returns two requests, one of which finds the first key below `prefix` that is not below /witan/.
std::array<client::RangeRequest, 2> first_key_requests(const std::string& prefix) {
  client::RangeRequest first = range_of(prefix);
  first.keys_only = true;
  first.limit = 1;
  // The keys below /witan/ are not copied, so the first key after them is read, too.
  client::RangeRequest later = first;
  if (kOwnKeys.starts_with(prefix)) later.key = client::prefix_end(kOwnKeys);
  return {first, later};
}

// A right on the records of its own prefix is enough for a mirror, so a denial of all records is no error.
void read_destination(const Clusters& clusters, bool with_other_copies, client::Api::Done<Inspection> done) {
  const std::string& prefix = clusters.prefixes.destination;
  const auto [first, later] = first_key_requests(prefix);
  const client::RangeRequest records = with_other_copies ? records_range() : range_of(folder_of_copy(prefix));
  auto on_read = [clusters, with_other_copies,
                  done = std::move(done)](const Result<client::TxnResponse>& read) mutable {
    const bool is_denied = !read && client::error_kind(read.error()) == client::ErrorKind::PermissionDenied;
    if (is_denied && with_other_copies) return read_destination(clusters, false, std::move(done));
    Result<Inspection> found = read ? inspection_of(*read, clusters.prefixes.destination) : read.error();
    if (!found) return done(described("destination", found.error()));
    found->sees_other_copies = with_other_copies;
    done(std::move(found));
  };
  clusters.destination.txn({.success = {{records}, {first}, {later}}}, kRequestTimeout, std::move(on_read));
}

}  // namespace

void inspect_destination(const Clusters& clusters, client::Api::Done<Inspection> done) {
  read_destination(clusters, true, std::move(done));
}

void inspect(const Clusters& clusters, client::Api::Done<Inspection> done) {
  const Instant begun = clusters.loop().now();
  auto on_destination = [clusters, begun, done = std::move(done)](Result<Inspection> found) mutable {
    if (!found) return done(found.error());
    found->begun = begun;
    clusters.read_source(
        [found = std::move(found), done = std::move(done)](const Result<client::ResponseHeader>& source) mutable {
          if (!source) return done(source.error());
          found->source = *source;
          done(std::move(found));
        });
  };
  inspect_destination(clusters, std::move(on_destination));
}

}  // namespace witan::mirror
