// Clusters: the two sides of a copy, and the errors that name a side.
#pragma once

#include <string>
#include <string_view>

#include "client/connection/api.h"
#include "foundation/base/time.h"
#include "recipes/mirror/changes.h"

namespace witan::mirror {

inline constexpr Duration kRequestTimeout = seconds(10);
inline constexpr Duration kReportInterval = seconds(5);  // between two lines about long work

// A request that is refused for the request rate of its user is repeated after this pause.
inline constexpr Duration kRefusalPause = milliseconds(100);
inline constexpr int kMostRateRefusals = 100;  // in a row, so that a lasting refusal is reported

// Both Apis have one loop, and must outlive each copy of this struct.
struct Clusters {
  env::Loop& loop() const { return source.loop(); }
  // Passes the header of a linearizable read of the source, which needs only the right on the prefix.
  void read_source(client::Api::Done<client::ResponseHeader> done) const;

  client::Api& source;
  client::Api& destination;
  Prefixes prefixes;
};

// The request for all keys with a prefix.
client::RangeRequest range_of(const std::string& prefix);

// Names the cluster in the message of an error. A missing right becomes Invalid, because no further attempt gains it.
Error described(std::string_view cluster, const Error& error);
// Whether a cluster has refused a request for the request rate of its user. Also accepts the result of described().
bool is_above_rate(const Error& error);
// Quotes a key for a message, and shortens a long key.
std::string quoted_key(std::string_view key);

}  // namespace witan::mirror
