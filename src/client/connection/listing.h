// read_all: reads a range of any size at one revision.
#pragma once

#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/messages.h"
#include "foundation/base/time.h"

namespace witan::client {

struct Listing {
  std::vector<KeyValue> kvs;  // ascending by key
  Revision revision = 0;      // of the store that was read. A watch that starts at revision + 1 misses nothing
};

// Reads the keys from `key` to `range_end` (as in RangeRequest) with a Pager. If the history of the pages' revision is
// compacted in between, the call begins again. Passes the complete listing to `done`, or an error:
//   OutOfRange   the history was compacted during each of several attempts
//   others       as Pager::read_page(); all pages together must arrive within `timeout`
void read_all(Api& api, std::string key, std::string range_end, Duration timeout, Api::Done<Listing> done);

}  // namespace witan::client
