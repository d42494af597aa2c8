#include "client/listing.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

namespace witan::client {
namespace {

constexpr int kMostAttempts = 3;  // a compaction restarts the listing

// The number of keys in a page doubles or halves after each page, until a page has about kPageBytes. Values have up to
// 1.5 MiB at etcd, so the largest page stays below gRPC's limit of 2 GiB, whatever the sizes of the next values are.
constexpr int64_t kFirstPage = 100;
constexpr int64_t kLargestPage = 1000;
constexpr size_t kPageBytes = size_t{1} << 20;

// One call of read_all(). The callback of the pending request owns the object.
class Lister {
 public:
  Lister(Api& api, std::string key, std::string range_end, Instant deadline, Api::Done<Listing> done)
      : api_(api), first_(std::move(key)), range_end_(std::move(range_end)), deadline_(deadline),
        done_(std::move(done)), next_(first_) {}

  static void read_page(std::unique_ptr<Lister> lister) {
    Lister& self = *lister;
    const RangeRequest request{
        .key = self.next_, .range_end = self.range_end_, .limit = self.limit_, .revision = self.listing_.revision};
    self.api_.range(request, self.deadline_ - self.api_.loop().now(),
                    [lister = std::move(lister)](Result<RangeResponse> page) mutable {
                      if (lister->on_page(std::move(page))) read_page(std::move(lister));
                    });
  }

 private:
  // Returns whether another page must be read. If not, `done` was called.
  bool on_page(Result<RangeResponse> page) {
    if (!page) return on_error(std::move(page).error());
    if (listing_.revision == 0) listing_.revision = page->header.revision;
    size_t bytes = 0;
    for (KeyValue& kv : page->kvs) {
      bytes += kv.key.size() + kv.value.size();
      listing_.kvs.push_back(std::move(kv));
    }
    if (!page->more) return finish(std::move(listing_));
    if (page->kvs.empty()) return finish(fail(Code::Corrupt, "the server left out all keys of a range"));
    next_ = listing_.kvs.back().key + '\0';
    limit_ = bytes > kPageBytes ? std::max<int64_t>(limit_ / 2, 1) : std::min(limit_ * 2, kLargestPage);
    return true;
  }

  bool on_error(Error error) {
    if (error.code != Code::OutOfRange || ++compactions_ == kMostAttempts) return finish(std::move(error));
    listing_ = {};
    next_ = first_;
    return true;
  }

  bool finish(Result<Listing> result) {
    done_(std::move(result));
    return false;
  }

  Api& api_;
  const std::string first_;
  const std::string range_end_;
  const Instant deadline_;
  Api::Done<Listing> done_;
  Listing listing_;   // the pages so far; its revision is 0 before the first one
  std::string next_;  // the first key of the next page
  int64_t limit_ = kFirstPage;
  int compactions_ = 0;
};

}  // namespace

void read_all(Api& api, std::string key, std::string range_end, Duration timeout, Api::Done<Listing> done) {
  Lister::read_page(
      std::make_unique<Lister>(api, std::move(key), std::move(range_end), api.loop().now() + timeout, std::move(done)));
}

}  // namespace witan::client
