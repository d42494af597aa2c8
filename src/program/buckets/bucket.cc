#include "program/buckets/bucket.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/digest.h"
#include "foundation/base/printable.h"
#include "foundation/wire/url.h"
#include "program/buckets/answers.h"

namespace witan::buckets {
namespace {

// The pauses between these attempts double, and add up to at most 3 s. Further pauses do not grow.
constexpr int kAttempts = 5;
constexpr int64_t kFirstPause_ms = 200;
constexpr Duration kLatestAttempt = seconds(30);
constexpr uint64_t kMostParts = 10'000;  // of S3
constexpr size_t kMostPages = 10'000;    // three years of an archive
constexpr size_t kMostListedBytes = size_t{512} << 20;

// A signature demands escapes in upper case.
std::string escaped(std::string_view text, std::string_view keep = {}) {
  std::string out = wire::url_encode(text, keep);
  for (size_t at = out.find('%'); at != std::string::npos; at = out.find('%', at + 1)) {
    out.replace(at, 3, absl::AsciiStrToUpper(out.substr(at, 3)));
  }
  return out;
}

}  // namespace

// libcurl 7.88 signs the query as it is, so the names are sorted, and each has an equals sign (curl #9717, #10129).
Request Bucket::request_of(const Call& call) const {
  Request request{call.method,    options_.url + '/' + escaped(call.key, "/"), call.headers, call.body, {},
                  options_.region};
  for (char separator = '?'; const auto& [name, value] : call.query) {
    request.url += fmt::format("{}{}={}", std::exchange(separator, '&'), name, escaped(value));
  }
  Sha256 sha;
  sha.update(call.body);
  request.headers["x-amz-content-sha256"] = fmt::format("{:02x}", fmt::join(sha.finish(), ""));
  if (call.method == "PUT" || call.method == "POST") request.headers["content-type"] = "application/octet-stream";
  // A bucket with Object Lock demands this second checksum.
  if (const std::optional<Md5> sum = call.method == "PUT" ? md5(call.body) : std::nullopt) {
    request.headers["content-md5"] = absl::Base64Escape(std::string(sum->begin(), sum->end()));
  }
  return request;
}

Result<Response> Bucket::send_as(Request request, const Credentials& credentials) {
  request.credentials = credentials;
  if (!credentials.session_token.empty()) request.headers["x-amz-security-token"] = credentials.session_token;
  Result<Response> response = transport_.send(request);
  if (!response) return fail(response.error().code, fmt::format("{}: {}", options_.url, response.error().message));
  if (response->status / 100 != 2 && !text_in(response->body, "/Error/Code").empty()) has_answered_ = true;
  const bool is_conditional = request.headers.contains("if-match") || request.headers.contains("if-none-match");
  TRY(check_response(*response, is_conditional));
  return response;
}

Result<Response> Bucket::attempt(const Request& request) {
  const Credentials used = TRY(credentials_.current());
  Result<Response> response = send_as(request, used);
  if (response || response.error().code != Code::Refused) return response;
  const Result<Credentials> fresh = credentials_.renew();
  if (!fresh) return fail(fresh.error().code, fmt::format("{}; {}", response.error().message, fresh.error().message));
  return *fresh == used ? response : send_as(request, *fresh);
}

Result<Response> Bucket::call(const Call& call) {
  const Request request = request_of(call);
  const Instant begun = transport_.now();
  Rng rng(options_.seed + calls_++);
  for (int failures = 0;; ++failures) {
    Result<Response> response = attempt(request);
    // S3 sends the status 200 before it completes an upload, and then reports a failure in the body.
    if (response && call.result != nullptr && texts_in(response->body, call.result).empty()) {
      const std::string failure = printable(text_in(response->body, "/Error/Code"));
      response = fail(Code::Unavailable,
                      fmt::format("{} answers {}", options_.url,
                                  failure.empty() ? "without the XML of S3: check AWS_ENDPOINT_URL" : failure));
    }
    if (response) {
      has_answered_ = true;
      return response;
    }
    const Error& error = response.error();
    const Duration elapsed = transport_.now() - begun;
    const bool is_outage = failures + 1 >= kAttempts || elapsed > kLatestAttempt;
    const bool may_wait = waits_for_outages_ && has_answered_ && call.method == "GET" && elapsed < kLongestOutage;
    if (error.code != Code::Unavailable || (is_outage && !may_wait)) {
      // An outage has one text for all objects, so that the archiver prints it once.
      return fail(error.code,
                  fmt::format("{}: {}", url_of(error.code == Code::Unavailable ? "" : call.key), error.message));
    }
    if (is_outage) report_outage(error, kLongestOutage - elapsed);
    const int64_t longest_ms = kFirstPause_ms << std::min(failures, kAttempts - 1);
    transport_.pause(milliseconds(rng.between(longest_ms / 2, longest_ms)));
  }
}

void Bucket::report_outage(const Error& error, Duration left) {
  const Instant now = transport_.now();
  Instant due = next_report_;
  if (now < due) return;
  const bool is_first_thread = next_report_.compare_exchange_strong(due, now + seconds(10));
  if (!is_first_thread) return;
  options_.report(fmt::format("{}: {}; trying again for {} s", url_of(""), error.message, left / seconds(1)));
}

// Only IsTruncated ends a listing, because a page may be short or empty. An incomplete listing is an error, because
// a restore would take it for an older archive.
Result<std::vector<std::string>> Bucket::list(const std::string& folder) {
  constexpr const char* kIsTruncated = "/ListBucketResult/IsTruncated";
  Call next{
      .method = "GET", .query = {{"list-type", "2"}, {"delimiter", "/"}, {"prefix", folder}}, .result = kIsTruncated};
  std::vector<std::string> names;
  size_t bytes = 0;
  for (size_t pages = 0; pages < kMostPages && bytes < kMostListedBytes; ++pages) {
    const Response page = TRY(call(next));
    for (const std::string& key : texts_in(page.body, "/ListBucketResult/Contents/Key")) {
      if (key.starts_with(folder) && key != folder) names.push_back(key.substr(folder.size()));
      bytes += sizeof(std::string) + key.size();
    }
    if (text_in(page.body, kIsTruncated) == "false") {
      std::ranges::sort(names);
      return names;
    }
    const std::string token = text_in(page.body, "/ListBucketResult/NextContinuationToken");
    const std::string last = std::exchange(next.query["continuation-token"], token);
    if (token.empty() || token == last) break;
  }
  return fail(Code::Refused,
              url_of(folder) +
                  ": the listing does not end: the prefix has millions of objects, or the store lacks ListObjectsV2");
}

Result<> Bucket::upload(const std::string& key, env::File& file) {
  const uint64_t size = TRY(file.size());
  if (size <= options_.part_bytes) {
    const std::string bytes = TRY(env::read_up_to(file, 0, size));
    TRY(call({.method = "PUT", .key = key, .body = bytes}));
    return {};
  }
  const Call begin{.method = "POST", .key = key, .query = {{"uploads", ""}}, .result = "/*/UploadId[text()]"};
  const std::string upload = text_in(TRY(call(begin)).body, begin.result);
  Result<> uploaded = upload_parts(key, upload, file, size);
  if (!uploaded) (void)call({"DELETE", key, {{"uploadId", upload}}});
  return uploaded;
}

Result<> Bucket::upload_parts(const std::string& key, const std::string& upload, env::File& file, uint64_t size) {
  const uint64_t part_bytes = std::max(options_.part_bytes, size / kMostParts + 1);
  std::string parts = "<CompleteMultipartUpload>";
  for (uint64_t offset = 0; offset < size; offset += part_bytes) {
    const std::string number = std::to_string(offset / part_bytes + 1);
    const std::string bytes = TRY(env::read_up_to(file, offset, part_bytes));
    const Response stored = TRY(call({"PUT", key, {{"partNumber", number}, {"uploadId", upload}}, {}, bytes}));
    parts += fmt::format("<Part><PartNumber>{}</PartNumber><ETag>{}</ETag></Part>", number,
                         absl::StrReplaceAll(stored.header("etag"), {{"&", "&amp;"}, {"<", "&lt;"}}));
  }
  parts += "</CompleteMultipartUpload>";
  TRY(call({"POST", key, {{"uploadId", upload}}, {}, parts, "/CompleteMultipartUploadResult"}));
  return {};
}

// One page has 1,000 uploads, and the next call drops the rest.
Result<> Bucket::abort_uploads(const std::string& folder, std::string_view ending) {
  const Response page = TRY(call({.method = "GET", .query = {{"uploads", ""}, {"prefix", folder}}}));
  const std::vector<std::string> keys = texts_in(page.body, "/*/Upload[UploadId]/Key[1]");
  const std::vector<std::string> uploads = texts_in(page.body, "/*/Upload[Key]/UploadId[1]");
  for (size_t i = 0; i < keys.size(); ++i) {
    const bool is_in_folder = keys[i].starts_with(folder) && keys[i].find('/', folder.size()) == std::string::npos;
    // Without an id, the request would delete the object.
    if (is_in_folder && keys[i].ends_with(ending) && !uploads[i].empty())
      TRY(call({"DELETE", keys[i], {{"uploadId", uploads[i]}}}));
  }
  return {};
}

}  // namespace witan::buckets
