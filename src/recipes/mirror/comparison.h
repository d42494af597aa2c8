// Comparison: reads the source at one revision and the destination, page by page, and finds their differences.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>
#include <vector>

#include "client/connection/pager.h"
#include "client/connection/view_watch.h"
#include "foundation/env/timer.h"
#include "recipes/mirror/changes.h"
#include "recipes/mirror/clusters.h"

namespace witan::mirror {

struct Difference {
  enum class Kind : uint8_t {
    Missing,    // only the source has the key
    Different,  // the copy has another value, or a wrong lease
    Extra,      // only the copy has the key
  };
  Kind kind = Kind::Missing;
  Change repair;              // the write that removes the difference
  size_t replaced_bytes = 0;  // of the value in the copy
};

// Whether a key of the copy is the report of a program that follows a copied configuration. No mirror touches that key.
bool is_local_report(const std::string& key, client::LeaseId lease);

// Holds at most one page of each side.
class Comparison {
 public:
  struct Revisions {
    client::Revision source = 0;
    client::Revision destination = 0;  // 0: each page has the latest one, which suits the only writer of the copy
  };
  using Done = client::Api::Done<std::vector<Difference>>;

  // With `lease`, the copy of a leased key differs unless that lease owns the copy. A verification passes none, because
  // earlier releases have written such copies without a lease.
  Comparison(const Clusters& clusters, Revisions revisions, std::optional<client::LeaseId> lease = {});

  // Reads one page, and passes the differences that are now certain, in the order of their keys. `done` runs later,
  // unless this object has ended, and may destroy it. Errors: those of Pager::read_page(), which name the cluster.
  void step(Done done);
  bool finished() const { return source_.has_ended() && destination_.has_ended(); }
  // The keys of the source that were read so far, with their revision.
  client::ViewStart source() const { return client::ViewStart::after(source_.pager); }

 private:
  struct Side {
    bool needs_page() const { return keys.empty() && !pager.finished(); }
    bool has_ended() const { return keys.empty() && pager.finished(); }

    std::string_view name;
    size_t prefix_size = 0;
    client::Pager pager;
    std::deque<client::KeyValue> keys;  // read, but not compared; without the prefix
  };

  // Compares keys until a side needs its next page.
  std::vector<Difference> merge();
  // Removes the lowest key from the sides that have it. Returns its difference, if there is one.
  std::optional<Difference> compare_lowest_key();
  bool has_right_lease(const client::KeyValue& copy, bool original_is_leased) const;

  const Prefixes prefixes_;
  const std::optional<client::LeaseId> lease_;
  Side source_;
  Side destination_;
  int lost_pages_ = 0;     // in a row
  int rate_refusals_ = 0;  // in a row
  env::Timer pause_;
};

}  // namespace witan::mirror
