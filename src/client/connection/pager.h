// Pager: reads a range in pages at one revision, because servers and proxies limit the size of a response.
#pragma once

#include <cstddef>
#include <cstdint>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/messages.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/timer.h"

namespace witan::client {

// Whether a read that has failed with the error may succeed later.
inline bool is_passing(const Error& error) {
  return error.code == Code::Unavailable || error.code == Code::Unknown || error.code == Code::Exhausted;
}

// The number of keys to request. A request cannot limit bytes, so the number follows the sizes of the last page.
class PageSize {
 public:
  static constexpr int64_t kMostKeys = 4096;  // take a few milliseconds of the loop

  explicit PageSize(int64_t most_keys = kMostKeys);

  int64_t keys() const { return keys_; }
  // Adapts the number to a page that has arrived.
  void on_page(int64_t keys, size_t bytes);
  // Lowers the number if the size of the page can be the reason for the error.
  void on_error(const Error& error);

 private:
  int64_t most_keys_;
  int64_t keys_;  // 1 <= keys_ <= most_keys_
};

// All calls and callbacks run on the loop of the Api. A callback may destroy the pager, and none runs afterwards.
class Pager {
 public:
  enum class Revisions : uint8_t {
    One,     // all pages have the revision of the request or, if that is 0, the revision of the first page
    Latest,  // each page has the latest revision, so no compaction interrupts the pages
  };

  // `range` has no order and no filter. Its `limit`, unless 0, is the most keys of a page.
  // `api` must outlive the pager.
  Pager(Api& api, RangeRequest range, Revisions revisions = Revisions::One);

  // Reads the next page; `more` is false in the last one. A page that the server refuses for its size is requested
  // again with fewer keys. After an error, another call continues at the same key. Errors:
  //   OutOfRange   the revision was compacted, or the cluster was restored or replaced
  //   Invalid      a single key exceeds the limit of a response
  //   others       as Api::range()
  void read_page(Duration timeout, Api::Done<RangeResponse> done);
  // Passes all remaining pages to `on_page`, and retries passing errors for ever. Another error is the last callback.
  void read_rest(Api::Done<RangeResponse> on_page);

  bool finished() const { return finished_; }
  // These three describe the pages so far. Before the first page they are 0, except for a requested revision.
  Revision revision() const { return next_.revision; }
  uint64_t cluster() const { return cluster_; }
  int64_t keys() const { return keys_; }

 private:
  // Checks a page, and moves next_ behind its keys.
  Result<RangeResponse> accept(RangeResponse page);
  // Requests fewer keys if that can help, or passes the error to `done`.
  void on_error(Error error, Instant deadline, Api::Done<RangeResponse> done);

  Api& api_;
  const Revisions revisions_;
  RangeRequest next_;  // for the next page
  PageSize size_;
  uint64_t cluster_ = 0;
  int64_t keys_ = 0;
  bool finished_ = false;
  Backoff backoff_;
  env::Timer pause_;
  Guard guard_;
};

}  // namespace witan::client
