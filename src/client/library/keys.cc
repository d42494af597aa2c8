// The calls of Client for pages and for previous values.
#include <algorithm>
#include <memory>
#include <utility>

#include "client/connection/pager.h"
#include "client/library/engine.h"
#include "client/library/entries.h"
#include "client/library/transaction_state.h"
#include "witan/client.h"

namespace witan {
namespace library {
namespace {

// A page of the user can take several requests, because servers limit the size of a response.
struct PageRead {
  PageRead(client::Api& api, const client::RangeRequest& range, Duration timeout, Done<Page> callback)
      : loop(api.loop()), pager(api, range), limit(range.limit), deadline(loop.now() + timeout),
        done(std::move(callback)) {}

  env::Loop& loop;
  client::Pager pager;
  const int64_t limit;
  const Instant deadline;
  Done<Page> done;
  Page page;
};

void fill_page(const std::shared_ptr<PageRead>& read) {
  read->pager.read_page(read->deadline - read->loop.now(), [read](Result<client::RangeResponse> part) {
    if (!part) return read->done(std::move(part).error());
    Page& page = read->page;
    for (client::KeyValue& kv : part->kvs) page.entries.push_back(to_entry(std::move(kv)));
    const int64_t count = std::ssize(page.entries);
    if (part->more && count < read->limit) return fill_page(read);
    page.more = part->more || count > read->limit;
    page.entries.resize(static_cast<size_t>(std::min(count, read->limit)));
    page.revision = read->pager.revision();
    read->done(std::move(page));
  });
}

Call<Page> page_call(PageQuery query, Duration timeout) {
  return [query = std::move(query), timeout](client::Api& api, Done<Page> done) {
    if (query.limit < 1 || query.revision < 0) {
      return done(fail(Code::Invalid, "a page needs a limit of at least 1, and a revision of at least 0"));
    }
    const Keys keys = keys_with(query.prefix);
    const client::RangeRequest range{.key = std::max(keys.first, query.after + '\0'),
                                     .range_end = keys.end,
                                     .limit = query.limit,
                                     .revision = query.revision};
    fill_page(std::make_shared<PageRead>(api, range, timeout, std::move(done)));
  };
}

Call<std::optional<Entry>> swap_call(std::string key, std::string value, Duration timeout) {
  client::PutRequest request{.key = std::move(key), .value = std::move(value), .prev_kv = true};
  return [request = std::move(request), timeout](client::Api& api, Done<std::optional<Entry>> done) {
    api.put(request, timeout, [done = std::move(done)](Result<client::PutResponse> response) mutable {
      if (!response) return done(std::move(response).error());
      done(to_entry(std::move(response->prev_kv)));
    });
  };
}

Call<std::optional<Entry>> pop_call(std::string key, Duration timeout) {
  client::DeleteRangeRequest request{.key = std::move(key), .prev_kv = true};
  return [request = std::move(request), timeout](client::Api& api, Done<std::optional<Entry>> done) {
    api.delete_range(request, timeout, [done = std::move(done)](Result<client::DeleteRangeResponse> response) mutable {
      if (!response) return done(std::move(response).error());
      if (response->prev_kvs.empty()) return done(std::optional<Entry>());
      done(std::optional(to_entry(std::move(response->prev_kvs.front()))));
    });
  };
}

}  // namespace
}  // namespace library

Result<Page> Client::list_page(PageQuery query) const {
  return engine_->wait(library::page_call(std::move(query), engine_->timeout()));
}
void Client::list_page(PageQuery query, Callback<Page> done) const {
  engine_->begin(library::page_call(std::move(query), engine_->timeout()), std::move(done));
}

Result<std::optional<Entry>> Client::swap(std::string key, std::string value) const {
  return engine_->wait(library::swap_call(std::move(key), std::move(value), engine_->timeout()));
}
void Client::swap(std::string key, std::string value, Callback<std::optional<Entry>> done) const {
  engine_->begin(library::swap_call(std::move(key), std::move(value), engine_->timeout()), std::move(done));
}

Result<std::optional<Entry>> Client::pop(std::string key) const {
  return engine_->wait(library::pop_call(std::move(key), engine_->timeout()));
}
void Client::pop(std::string key, Callback<std::optional<Entry>> done) const {
  engine_->begin(library::pop_call(std::move(key), engine_->timeout()), std::move(done));
}

}  // namespace witan
