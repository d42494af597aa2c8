#include "api/etcd/page_calls.h"

#include <string>
#include <utility>

#include "api/etcd/gateway/gateway.h"

namespace witan::api::etcd {
namespace {

// A page has a few requests at a time. With the largest bodies, the limit is below that of a connection's messages.
constexpr size_t kMaxPageRequests = 16;

}  // namespace

void PageCalls::on_call(const wire::PlainRequest& request) {
  if (incomplete_.size() + passed_ >= kMaxPageRequests) {
    return refuse(request.stream, 429, "this connection has too many requests for the console\n");
  }
  const auto header = [&](std::string_view name) {
    return std::string(wire::find_metadata(request.headers, name).value_or(""));
  };
  incomplete_[request.stream] = {.port = PagePort::Etcd,
                                 .peer = peer_,
                                 .method = std::string(request.method),
                                 .target = std::string(request.path),
                                 .host = header("host"),
                                 .origin = header("origin"),
                                 .authorization = header("authorization"),
                                 .body = {}};
}

void PageCalls::on_body(wire::StreamId stream, std::string_view bytes) {
  const auto found = incomplete_.find(stream);
  if (found == incomplete_.end()) return;
  std::string& body = found->second.body;
  if (body.size() + bytes.size() > max_json_request(service_.options().max_request_bytes + kMessageOverhead)) {
    incomplete_.erase(found);
    return refuse(stream, 413, "the request is too large\n");
  }
  body.append(bytes);
}

void PageCalls::on_body_end(wire::StreamId stream) {
  auto request = incomplete_.extract(stream);
  if (request.empty()) return;
  ++passed_;
  Awaited& awaited = awaited_[stream];
  awaited.since = service_.loop().now();
  request.mapped().requester = awaited.source.requester();
  service_.options().pages->serve(service_.loop(), std::move(request.mapped()),
                                  guard_.wrap([this, stream](const PageResponse& page) { respond(stream, page); }));
}

void PageCalls::on_cancel(wire::StreamId stream) {
  incomplete_.erase(stream);
  awaited_.erase(stream);
}

size_t PageCalls::memory() const {
  size_t bytes = 0;
  for (const auto& [stream, request] : incomplete_) bytes += request.body.size();
  return bytes;
}

void PageCalls::on_input_ended() {
  const Instant now = service_.loop().now();
  for (auto& [stream, awaited] : awaited_) awaited.source.end_input(now, now - awaited.since);
}

void PageCalls::respond(wire::StreamId stream, const PageResponse& page) {
  --passed_;
  awaited_.erase(stream);
  wire::PlainAnswer answer{.status = static_cast<int>(page.status),
                           .content_type = std::string(page.content_type),
                           .body = {},
                           .allow = {},
                           .headers = page.headers};
  for (const Blob& piece : *page.body) answer.body.append(piece.view());
  // The session keeps a copy until the client has read it.
  env::MemoryShare share(service_.options().memory);
  if (!share.resize(answer.body.size())) return refuse(stream, 503, "too many large answers wait for their clients\n");
  service_.transport().hold({connection_, stream}, share);
  service_.transport().answer({connection_, stream}, answer);
}

void PageCalls::refuse(wire::StreamId stream, int status, std::string_view why) {
  service_.transport().answer({connection_, stream}, {.status = status, .body = std::string(why), .allow = {}});
}

}  // namespace witan::api::etcd
