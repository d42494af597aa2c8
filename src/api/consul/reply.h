// Request and Reply: the input and the output of an endpoint. Encoder turns a Reply into bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/consul/names.h"
#include "core/serving/http_server.h"
#include "foundation/env/memory_budget.h"
#include "foundation/env/memory_queue.h"
#include "foundation/env/turns.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"
#include "services/discovery/filter.h"

namespace witan::api::consul {

inline constexpr std::string_view kPlainText = "text/plain; charset=utf-8";

struct Format {
  bool gzip = false;  // allowed; short bodies are not compressed
  bool pretty = false;
};

struct Credentials {
  std::string token;  // a secret of Consul or a login token; empty: none
  // Counts without a token. It is proven by a certificate or by the peer port. None: the default token counts.
  std::optional<std::string> subject;
  // Only for the audit log: the address of the client, the subject that the token had at the start, and the result of
  // names_in_request().
  std::string remote;
  std::string known_as;
  std::string names;
};

struct Request {
  wire::Target target;
  std::string argument;  // the path after the fixed part of the route
  std::string body;
  discovery::Caller caller;  // only for endpoints that act on the caller's node
  Format format;
  std::shared_ptr<const env::PeerInfo> link;  // the connection, only for Route::between_datacenters
  Credentials credentials;
  Clearance clearance;  // the Gate sets this field and the next
  Author author;
  std::string holder_address{};  // the client's, if the request creates a session
  uint32_t max_sessions = 0;     // of the caller, for a new session; 0: no limit
  uint64_t agent_id = 0;         // of an agent that accepts a reference (link/protocol.h); otherwise 0
};

// With this parameter of `witan import consul`, an update also creates its record, which so keeps its id.
inline bool is_import(const Request& request) {
  return request.target.has("import") && request.clearance.manages_acls();
}

// Both parse a parameter as Go does. The error is Invalid, with `message`.
Result<uint64_t> parse_number(std::string_view text, std::string_view message);
Result<bool> parse_flag(std::string_view text, std::string_view message);

// The body is `head`, the rows with commas between them, and `tail`. Rows are made in later turns, so `row` must own
// its data. It is called once for each number in order, and returns the empty text to omit the row. A row that stands
// for several numbers raises its argument; a number with several rows lowers it by one.
struct Reply {
  unsigned status = 200;
  std::string_view content_type = "application/json";
  std::string headers;  // lines, each with "\r\n"
  std::string head;
  size_t rows = 0;
  Function<Result<std::string>(size_t&)> row;
  bool slow_rows = false;  // a row may take a millisecond
  bool binary = false;     // the rows have no commas between them, and the body is not compressed
  std::string tail;
  bool after_write = false;  // the request was applied, so an error must not invite the client to repeat it
  bool has_denials = false;  // of the operations of a transaction
};

inline Reply json_reply(std::string json) { return {.head = std::move(json)}; }
inline Reply flag_reply(bool flag) { return json_reply(flag ? "true" : "false"); }
inline Reply empty_reply(unsigned status = 200) { return {.status = status, .content_type = {}}; }
inline Reply text_reply(unsigned status, std::string text) {
  return {.status = status, .content_type = kPlainText, .head = std::move(text)};
}
// Invalid is 400, NotFound 404, OutOfRange 413, Exhausted 429, a denial 403, and every other code 500.
Reply error_reply(const Error& error);

// The headers of a read that does not pass through Queries.
std::string index_headers(const LiveView& live, int64_t index);
// The whole body of a reply, made at once. The error is that of a row, or Refused with the body of another status than
// 200.
Result<std::string> body_of(Result<Reply> reply);

// A JSON list of the `count` values of `json` that match `filter`. With `name`, an object with these values.
Result<Reply> collection_reply(size_t count, std::string_view filter, Function<Result<std::string>(size_t)> json,
                               Function<std::string(size_t)> name = nullptr);

template <class Item, class ToJson>
Result<Reply> list_reply(std::vector<Item> items, std::string_view filter, ToJson json) {
  const size_t count = items.size();
  return collection_reply(count, filter,
                          [items = std::move(items), json](size_t i) -> Result<std::string> { return json(items[i]); });
}

// The same for the values of a cursor of a registry::SharedMap, so that no turn visits all rows. `json` returns the
// empty text to omit a row.
template <class Cursor, class ToJson>
Result<Reply> cursor_reply(Cursor cursor, std::string_view filter, ToJson json) {
  const size_t count = cursor.size();
  return collection_reply(count, filter, [cursor = std::move(cursor), json = std::move(json)](size_t) mutable {
    return Result<std::string>(json(cursor.take().second));
  });
}

// A finished reply, which any number of connections share.
struct Encoded {
  explicit Encoded(const env::MemoryBudget& all) : memory(all) {}

  unsigned status = 200;
  std::string_view content_type;
  std::string headers;
  std::vector<Blob> pieces;
  env::MemoryShare memory;
};
using EncodedPtr = std::shared_ptr<const Encoded>;

// `headers` are further lines for this client.
void send(HttpServer& http, HttpKey key, const EncodedPtr& reply, std::string headers = {});

// Encodes replies in slices (core P4c), and bounds their memory (core P5).
class Encoder {
 public:
  // `denies` returns true while the default policy of access control is deny; null: never.
  Encoder(env::Loop& loop, env::MemoryBudget memory, Function<bool()> denies = nullptr)
      : turns_(loop), memory_(std::move(memory)), reservations_(loop, memory_, env::MemoryUse::Answers),
        denies_(std::move(denies)) {}

  // `done` runs within this call if the reply is short. A long reply waits for its memory in the turn of `sender`, and
  // becomes status 429 without the memory. If `wanted` returns false between two slices, the work is dropped and `done`
  // does not run.
  void encode(Result<Reply> reply, Format format, Function<void(EncodedPtr)> done, Function<bool()> wanted = nullptr,
              std::string_view sender = {});
  void measure(env::MetricPage& page) const { reservations_.measure(page); }

 private:
  class Job;

  env::Turns turns_;
  const env::MemoryBudget memory_;
  env::MemoryQueue reservations_;
  Function<bool()> denies_;
};

}  // namespace witan::api::consul
