// Comparison: reads the source at one revision and the destination, page by page, and finds the writes that make the
// destination equal.
#pragma once

#include <cstdint>
#include <string>

#include "base/guard.h"
#include "client/api.h"
#include "mirror/changes.h"

namespace witan::mirror {

inline constexpr Duration kRequestTimeout = seconds(10);

// The request for the keys of a prefix from the suffix `from` on.
client::RangeRequest range_of(const std::string& prefix, const std::string& from = {});

class Comparison {
 public:
  // All references must outlive this object.
  Comparison(client::Api& source, client::Api& destination, const Prefixes& prefixes, client::Revision revision)
      : source_(source), destination_(destination), prefixes_(prefixes), revision_(revision) {}

  // Adds the writes of the next page to `changes`. `done` runs later, unless this object has ended. Errors: those of
  // Api::range(); OutOfRange means that the revision was compacted.
  void step(Changes& changes, Function<void(Result<>)> done);
  bool finished() const { return finished_; }
  client::Revision revision() const { return revision_; }
  uint64_t keys() const { return keys_; }  // of the source, so far

 private:
  void merge(client::RangeResponse source, client::RangeResponse destination, Changes& changes);

  client::Api& source_;
  client::Api& destination_;
  const Prefixes& prefixes_;
  const client::Revision revision_;
  std::string next_;    // the first suffix that is not compared yet
  int64_t limit_ = 16;  // keys of a page; follows the size of the values
  bool finished_ = false;
  uint64_t keys_ = 0;
  Guard guard_;
};

}  // namespace witan::mirror
