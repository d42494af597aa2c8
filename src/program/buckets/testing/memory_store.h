// MemoryStore: an object store on virtual time, with the faults that a seed determines.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/rng.h"
#include "foundation/wire/url.h"
#include "program/buckets/answers.h"
#include "program/buckets/transport.h"

namespace witan::buckets {

// Serves one bucket at http://store, with pages of at most two keys.
class MemoryStore final : public Transport {
 public:
  explicit MemoryStore(uint64_t seed) : rng_(seed) {}

  Result<Response> send(const Request& request) override {
    before_request(request);
    if (now_ < down_until) return fail(Code::Unavailable, "no connection");
    if (rng_.chance(fault_percent, 100)) return Response{503, "<Error><Code>SlowDown</Code></Error>"};
    const wire::Target target =
        wire::parse_target(request.url.substr(request.url.find("store") + 5)).value_or(wire::Target());
    Response response = target.path == "/" ? list(target) : serve(request, target);
    if (rng_.chance(fault_percent, 100)) return fail(Code::Unavailable, "the answer is lost");
    change_answer(request, response);
    return response;
  }
  Instant now() override { return now_; }
  void pause(Duration span) override { now_ = now_ + span; }

  Fields objects;
  uint64_t fault_percent = 0;
  bool has_conditions = true;
  bool wants_bare_etags = false;  // as Ceph 16
  uint64_t most_versions = UINT64_MAX;
  Instant down_until;
  std::function<void(const Request&, Response&)> change_answer = [](const Request&, Response&) {};
  std::function<void(const Request&)> before_request = [](const Request&) {};

 private:
  std::string version_of(const std::string& key) const {
    return objects.contains(key) ? std::to_string(std::hash<std::string>()(objects.at(key))) : "";
  }

  Response list(const wire::Target& target) {
    const std::string_view token = target.get("continuation-token");
    auto next = objects.lower_bound(std::string(token.substr(0, token.find('+'))));
    std::string xml = "<ListBucketResult>";
    for (uint64_t left = rng_.below(3); left > 0 && next != objects.end(); --left, ++next) {
      xml += fmt::format("<Contents><Key>{}</Key></Contents>", next->first);
    }
    if (next != objects.end())
      xml += fmt::format("<NextContinuationToken>{}+{}</NextContinuationToken>", next->first, rng_.next());
    xml += fmt::format("<IsTruncated>{}</IsTruncated></ListBucketResult>", next != objects.end());
    if (rng_.chance(fault_percent, 100)) xml.resize(rng_.below(xml.size()));
    return {200, xml};
  }

  Response serve(const Request& request, const wire::Target& target) {
    const std::string key = target.path.substr(1);
    if (target.has("uploads")) return {200, "<Result><UploadId>1</UploadId></Result>"};
    if (target.has("uploadId")) return serve_upload(request, key);
    if (request.method == "GET") {
      if (!objects.contains(key)) return {404, "<Error><Code>NoSuchKey</Code></Error>"};
      return {200, objects[key], {{"etag", '"' + version_of(key) + '"'}}};
    }
    Fields headers = request.headers;
    const bool is_conditional = headers.contains("if-match") || headers.contains("if-none-match");
    if (is_conditional && !has_conditions) return {501};
    if (versions_[key] >= most_versions) return {400, "<Error><Code>MaxVersionsExceeded</Code></Error>"};
    if (!wants_bare_etags) std::erase(headers["if-match"], '"');
    if (is_conditional && headers["if-match"] != version_of(key)) return {412};
    ++versions_[key];
    objects[key] = request.body;
    return {200};
  }

  // The tag of a part is its content.
  Response serve_upload(const Request& request, const std::string& key) {
    if (request.method != "POST") return {200, "", {{"etag", std::string(request.body)}}};
    if (rng_.chance(fault_percent, 100)) return {200, "<Error><Code>InternalError</Code></Error>"};
    objects[key] = fmt::format("{}", fmt::join(texts_in(request.body, "/*/Part/ETag"), ""));
    return {200, "<CompleteMultipartUploadResult/>"};
  }

  Rng rng_;
  Instant now_;
  std::map<std::string, uint64_t> versions_;
};

}  // namespace witan::buckets
