#include "recipes/mirror/rehearsal.h"

#include <cstdint>
#include <utility>

#include <fmt/format.h>

namespace witan::mirror {

// A server checks the size and the rights of both branches. The conditions are about as long as the real ones, and no
// key has a negative version.
void rehearse_write(const Clusters& clusters, const Change& change, const Checkpoint& checkpoint,
                    Function<void(Result<>)> done) {
  const std::string key = checkpoint_key(clusters.prefixes.destination);
  const client::Compare never = client::Compare::version(key, client::CompareResult::Less, 0);
  const client::Compare unchanged = client::Compare::mod_revision(change.key, client::CompareResult::Less, INT64_MAX);
  const client::TxnRequest request{.compare = {never, never, unchanged},
                                   .success = {{client::PutRequest{.key = change.key, .value = change.value.value()}},
                                               {client::PutRequest{.key = key, .value = encode(checkpoint)}}}};
  auto judge = [name = quoted_key(clusters.prefixes.original_of(change.key)),
                done = std::move(done)](const Result<client::TxnResponse>& response) mutable {
    if (response) return done({});
    Error error = described("destination", response.error());
    if (exceeded_limit(response.error()) == Limit::Bytes) {
      error.message += fmt::format("; shorten the key {}, or raise --max-request-bytes of the destination", name);
    }
    error.message += "; nothing was changed";
    done(error);
  };
  clusters.destination.txn(request, kRequestTimeout, std::move(judge));
}

}  // namespace witan::mirror
