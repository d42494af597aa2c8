#include "client/connection/listing.h"

#include <memory>
#include <optional>
#include <utility>

#include "client/connection/pager.h"

namespace witan::client {
namespace {

constexpr int kMostAttempts = 3;  // a compaction restarts the listing

// One call of read_all(). The callback of the pending request owns the object.
class Lister {
 public:
  Lister(Api& api, RangeRequest range, Instant deadline, Api::Done<Listing> done)
      : api_(api), range_(std::move(range)), deadline_(deadline), done_(std::move(done)) {
    pager_.emplace(api_, range_);
  }

  static void read_page(std::unique_ptr<Lister> lister) {
    Lister& self = *lister;
    const Duration rest = self.deadline_ - self.api_.loop().now();
    self.pager_->read_page(rest, [lister = std::move(lister)](Result<RangeResponse> page) mutable {
      const Next next = page ? lister->on_page(*std::move(page)) : lister->on_error(std::move(page).error());
      if (next == Next::Page) read_page(std::move(lister));
    });
  }

 private:
  enum class Next : uint8_t { Page, Nothing };

  // Collects the keys, and calls `done` after the last page.
  Next on_page(RangeResponse page) {
    for (KeyValue& kv : page.kvs) kvs_.push_back(std::move(kv));
    if (page.more) return Next::Page;
    done_(Listing{.kvs = std::move(kvs_), .revision = pager_->revision()});
    return Next::Nothing;
  }

  // Begins again after a compaction, or calls `done`.
  Next on_error(Error error) {
    if (error.code != Code::OutOfRange || attempt_ == kMostAttempts) {
      done_(std::move(error));
      return Next::Nothing;
    }
    ++attempt_;
    kvs_.clear();
    pager_.emplace(api_, range_);
    return Next::Page;
  }

  Api& api_;
  const RangeRequest range_;
  const Instant deadline_;
  Api::Done<Listing> done_;
  std::optional<Pager> pager_;  // of this attempt
  std::vector<KeyValue> kvs_;   // of its pages so far
  int attempt_ = 1;
};

}  // namespace

void read_all(Api& api, std::string key, std::string range_end, Duration timeout, Api::Done<Listing> done) {
  RangeRequest range{.key = std::move(key), .range_end = std::move(range_end)};
  Lister::read_page(std::make_unique<Lister>(api, std::move(range), api.loop().now() + timeout, std::move(done)));
}

}  // namespace witan::client
