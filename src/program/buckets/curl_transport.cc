#include <algorithm>
#include <array>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <curl/curl.h>
#include <dlfcn.h>
#include <fmt/format.h>
#include <thread>

#include "foundation/base/text.h"
#include "foundation/os/boot_time.h"
#include "foundation/os/openssl_places.h"
#include "program/buckets/transport.h"

namespace witan::buckets {
namespace {

constexpr unsigned kOldestCurl = 0x075800;           // 7.88. Versions before 7.86 leave the headers of S3 unsigned
constexpr size_t kLargestAnswer = size_t{16} << 20;  // twice the largest range that is read
constexpr size_t kMostHeaders = 200;
constexpr long kConnectTimeout_s = 10;
constexpr long kStallTimeout_s = 20;
constexpr long kRequestTimeout_s = 600;  // a part of 8 MiB at 14 KB/s

struct CurlLibrary {
  template <class Pointer>
  Pointer find(const char* name) const {
    return reinterpret_cast<Pointer>(::dlsym(handle, name));
  }

  void* handle;  // is never closed
  decltype(&curl_version_info) version = find<decltype(version)>("curl_version_info");
  decltype(&curl_easy_init) create = find<decltype(create)>("curl_easy_init");
  decltype(&curl_easy_cleanup) destroy = find<decltype(destroy)>("curl_easy_cleanup");
  decltype(&curl_easy_reset) reset = find<decltype(reset)>("curl_easy_reset");
  decltype(&curl_easy_setopt) set = find<decltype(set)>("curl_easy_setopt");
  decltype(&curl_easy_getinfo) get = find<decltype(get)>("curl_easy_getinfo");
  decltype(&curl_easy_perform) perform = find<decltype(perform)>("curl_easy_perform");
  decltype(&curl_easy_strerror) text_of = find<decltype(text_of)>("curl_easy_strerror");
  decltype(&curl_slist_append) append = find<decltype(append)>("curl_slist_append");
  decltype(&curl_slist_free_all) free_list = find<decltype(free_list)>("curl_slist_free_all");
};

// Both callbacks end the transfer by returning 0.
size_t take_body(const char* bytes, size_t /*one*/, size_t size, Response* response) {
  if (response->body.size() + size > kLargestAnswer) return 0;
  response->body.append(bytes, size);
  return size;
}

size_t take_header(const char* bytes, size_t /*one*/, size_t size, Response* response) {
  const std::string line(bytes, size);
  const size_t colon = line.find(':');
  if (colon != std::string::npos) {
    response->headers[absl::AsciiStrToLower(line.substr(0, colon))] = trimmed(line.substr(colon + 1));
  }
  return response->headers.size() <= kMostHeaders ? size : 0;
}

Error error_of_curl(CURLcode code, const std::string& text) {
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE: return {Code::Refused, text + "; AWS_CA_BUNDLE names the authority of the store"};
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_URL_MALFORMAT: return {Code::Refused, text + "; check AWS_ENDPOINT_URL"};
    case CURLE_WRITE_ERROR: return {Code::Refused, "the answer of the store is too large"};
    default: return {Code::Unavailable, text};
  }
}

class CurlTransport final : public Transport {
 public:
  CurlTransport(const CurlLibrary& curl, std::string authorities) : curl_(curl), authorities_(std::move(authorities)) {}
  ~CurlTransport() override { std::ranges::for_each(idle_, curl_.destroy); }

  Result<Response> send(const Request& request) override {
    const auto has_line_break = [](const auto& header) {
      return header.second.find_first_of("\r\n") != std::string::npos;
    };
    if (std::ranges::any_of(request.headers, has_line_break)) return fail(Code::Refused, "a header has a line break");
    CURL* const handle = take_handle();
    if (handle == nullptr) return fail(Code::Refused, "libcurl cannot start");
    set_limits(handle);
    set_request(handle, request);
    Result<Response> response = perform(handle, request.headers);
    curl_.reset(handle);
    const std::scoped_lock lock(mutex_);
    idle_.push_back(handle);
    return response;
  }
  Instant now() override { return os::boot_now(); }
  void pause(Duration span) override { std::this_thread::sleep_for(span); }

 private:
  CURL* take_handle() {
    const std::scoped_lock lock(mutex_);
    if (idle_.empty()) return curl_.create();
    CURL* const handle = idle_.back();
    idle_.pop_back();
    return handle;
  }

  void set_limits(CURL* handle) const {
    curl_.set(handle, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_.set(handle, CURLOPT_NOSIGNAL, 1L);
    curl_.set(handle, CURLOPT_CONNECTTIMEOUT, kConnectTimeout_s);
    curl_.set(handle, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_.set(handle, CURLOPT_LOW_SPEED_TIME, kStallTimeout_s);
    curl_.set(handle, CURLOPT_TIMEOUT, kRequestTimeout_s);
    if (!authorities_.empty()) curl_.set(handle, CURLOPT_CAINFO, authorities_.c_str());
  }

  void set_request(CURL* handle, const Request& request) const {
    curl_.set(handle, CURLOPT_URL, request.url.c_str());
    curl_.set(handle, CURLOPT_CUSTOMREQUEST, request.method.c_str());
    if (request.method == "PUT" || request.method == "POST") {
      curl_.set(handle, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
      curl_.set(handle, CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
    }
    if (request.credentials.id.empty()) return;
    curl_.set(handle, CURLOPT_AWS_SIGV4, fmt::format("aws:amz:{}:s3", request.region).c_str());
    curl_.set(handle, CURLOPT_USERNAME, request.credentials.id.c_str());
    curl_.set(handle, CURLOPT_PASSWORD, request.credentials.secret.c_str());
  }

  Result<Response> perform(CURL* handle, const Fields& headers) const {
    curl_slist* lines = nullptr;
    for (const auto& [name, value] : headers) lines = curl_.append(lines, fmt::format("{}: {}", name, value).c_str());
    Response response;
    std::array<char, CURL_ERROR_SIZE> detail{};
    curl_.set(handle, CURLOPT_HTTPHEADER, lines);
    curl_.set(handle, CURLOPT_ERRORBUFFER, detail.data());
    curl_.set(handle, CURLOPT_WRITEFUNCTION, take_body);
    curl_.set(handle, CURLOPT_WRITEDATA, &response);
    curl_.set(handle, CURLOPT_HEADERFUNCTION, take_header);
    curl_.set(handle, CURLOPT_HEADERDATA, &response);
    const CURLcode code = curl_.perform(handle);
    curl_.free_list(lines);
    curl_.get(handle, CURLINFO_RESPONSE_CODE, &response.status);
    if (code == CURLE_OK) return response;
    // The details of these two have the elapsed time, so the archiver would print a lasting outage again and again.
    const bool is_general = code == CURLE_COULDNT_CONNECT || code == CURLE_OPERATION_TIMEDOUT || detail[0] == '\0';
    return error_of_curl(code, is_general ? curl_.text_of(code) : detail.data());
  }

  const CurlLibrary curl_;
  const std::string authorities_;
  std::mutex mutex_;
  std::vector<CURL*> idle_;  // each keeps its connection open
};

}  // namespace

Result<std::unique_ptr<Transport>> make_curl_transport(const std::string& authorities) {
  void* const handle = ::dlopen("libcurl.so.4", RTLD_NOW);
  if (handle == nullptr) return fail(Code::Refused, "a bucket needs libcurl: install it, on Debian as libcurl4");
  const CurlLibrary curl{handle};
  const curl_version_info_data& found = *curl.version(CURLVERSION_NOW);
  if (found.version_num >= kOldestCurl)
    return std::make_unique<CurlTransport>(curl, authorities.empty() ? os::system_authorities_file() : authorities);
  return fail(Code::Refused,
              fmt::format("a bucket needs libcurl 7.88 or later, and this machine has {}", found.version));
}

}  // namespace witan::buckets
