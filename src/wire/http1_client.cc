#include "wire/http1_client.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <boost/beast/http/parser.hpp>

#include "base/json.h"
#include "wire/url.h"

namespace witan::wire {
namespace {

bool has_only_alnum_or(std::string_view text, std::string_view others) {
  return std::ranges::all_of(text, [&](char c) { return absl::ascii_isalnum(c) || others.contains(c); });
}

bool is_http_token(std::string_view text) { return !text.empty() && has_only_alnum_or(text, "!#$%&'*+-.^_`|~"); }

bool has_control_character(std::string_view text) {
  return std::ranges::any_of(text, [](char c) { return absl::ascii_iscntrl(c) && c != '\t'; });
}

std::string request_target_of(std::string_view text) {
  return (text.starts_with('/') ? "" : "/") + url_encode(text.substr(0, text.find('#')), "!$%&'()*+,/:;=?@[]");
}

// Requires that `path` begins with '/'.
std::string without_dot_segments(std::string_view path) {
  std::string out;
  while (!path.empty()) {
    const std::string_view part = path.substr(0, path.find('/', 1));
    path.remove_prefix(part.size());
    if (part == "/.." && !out.empty()) out.erase(out.rfind('/'));
    if (part != "/.." && part != "/.") {
      out += part;
    } else if (path.empty()) {
      out += '/';
    }
  }
  return out;
}

Result<> parse_authority(std::string_view text, HttpUrl& url) {
  if (const size_t at = text.rfind('@'); at != text.npos) {
    const std::optional<std::string> credentials = url_decode(text.substr(0, at));
    if (!credentials) return fail(Code::Invalid, "invalid URL escape");
    url.credentials = *credentials + (credentials->contains(':') ? "" : ":");
    text.remove_prefix(at + 1);
  }
  url.authority = text;
  url.port = url.tls ? 443 : 80;
  if (const size_t colon = text.rfind(':'); colon != text.npos && !text.ends_with(']')) {
    const char* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data() + colon + 1, end, url.port);
    if (parsed.ec != std::errc() || parsed.ptr != end) return fail(Code::Invalid, "invalid port in URL");
    text = text.substr(0, colon);
  }
  const bool bracketed = text.starts_with('[') && text.ends_with(']');
  url.host = bracketed ? text.substr(1, text.size() - 2) : text;
  absl::AsciiStrToLower(&url.host);
  if (url.authority.empty() || !has_only_alnum_or(url.host, bracketed ? ":." : "-._")) {
    return fail(Code::Invalid, "invalid host in URL");
  }
  return {};
}

}  // namespace

Result<HttpUrl> parse_http_url(std::string_view text) {
  if (has_control_character(text)) return fail(Code::Invalid, "invalid control character in URL");
  HttpUrl url{.tls = boost::beast::iequals(text.substr(0, 8), "https://")};
  if (!url.tls && !boost::beast::iequals(text.substr(0, 7), "http://")) {
    return fail(Code::Invalid, "unsupported protocol scheme");
  }
  text.remove_prefix(text.find('/') + 2);
  const std::string_view authority = text.substr(0, text.find_first_of("/?#"));
  TRY(parse_authority(authority, url));
  url.target = request_target_of(text.substr(authority.size()));
  return url;
}

Result<HttpUrl> resolve_http_url(const HttpUrl& base, std::string_view reference) {
  reference = reference.substr(0, reference.find('#'));
  if (reference.empty()) return base;
  if (reference.starts_with("//")) return parse_http_url((base.tls ? "https:" : "http:") + std::string(reference));
  if (reference.find(':') < reference.find_first_of("/?")) return parse_http_url(reference);
  const std::string_view relative = reference.substr(0, reference.find('?'));
  std::string path = base.target.substr(0, base.target.find('?'));
  if (!relative.empty()) path.erase(relative.starts_with('/') ? 0 : path.rfind('/') + 1).append(relative);
  HttpUrl url = base;
  url.target = request_target_of(without_dot_segments(path).append(reference.substr(relative.size())));
  return url;
}

void Http1Call::set_default(std::string_view name, std::string_view value) {
  const auto matches = [&](const auto& header) { return boost::beast::iequals(header.first, name); };
  if (std::ranges::none_of(headers, matches)) headers.emplace(headers.begin(), name, value);
}

void Http1Call::erase_header(std::string_view name) {
  std::erase_if(headers, [&](const auto& header) { return boost::beast::iequals(header.first, name); });
}

Result<std::string> encode_http1_call(Http1Call call) {
  if (!is_http_token(call.method)) return fail(Code::Invalid, "invalid method " + json_string(call.method));
  for (const auto* name : {"Connection", "Content-Length", "Transfer-Encoding"}) call.erase_header(name);
  if (!call.body.empty() || call.method == "POST" || call.method == "PUT" || call.method == "PATCH") {
    call.set_default("Content-Length", std::to_string(call.body.size()));
  }
  if (!call.url.credentials.empty()) {
    call.set_default("Authorization", "Basic " + absl::Base64Escape(call.url.credentials));
  }
  call.set_default("Host", call.url.authority);
  std::string out = fmt::format("{} {} HTTP/1.1\r\n", call.method, call.url.target);
  for (const auto& [name, value] : call.headers) {
    if (!is_http_token(name) || has_control_character(value)) {
      return fail(Code::Invalid, "invalid header field " + json_string(name));
    }
    out.append(name).append(": ").append(value).append("\r\n");
  }
  return out + "Connection: close\r\n\r\n" + call.body;
}

class Http1AnswerDecoder::Impl {
 public:
  Impl(bool head_only, size_t kept_body) : head_only_(head_only), kept_body_(kept_body) {}

  Result<bool> feed(std::string_view bytes) {
    for (; answer_.status == 0; bytes.remove_prefix(1)) {
      if (bytes.empty()) return false;
      TRY(add_to_header(bytes.front()));
    }
    for (; !bytes.empty() && !parser_->is_done(); bytes.remove_prefix(std::min(bytes.size(), kSlice))) {
      pending_.append(bytes.substr(0, kSlice));
      TRY(parse_body());
    }
    return parser_->is_done();
  }
  Http1Answer& answer() { return answer_; }

 private:
  // Beast throws for a field of 64 KiB, so the parser never gets that many bytes at once.
  static constexpr size_t kSlice = 4096;
  // The length of "0\r\n\r\n". Beast fails an assertion if the parser gets a shorter part of this end twice.
  static constexpr size_t kLastChunk = 5;

  // A body for Beast's parser that keeps only its first bytes.
  struct Prefix {
    struct value_type {
      std::string* text = nullptr;
      size_t limit = 0;
    };
    struct reader {
      reader(auto& /*header*/, value_type& into) : body(into) {}
      void init(const auto& /*length*/, boost::system::error_code& error) { error = {}; }
      void finish(boost::system::error_code& error) { error = {}; }
      size_t put(boost::asio::const_buffer bytes, boost::system::error_code& error) {
        error = {};
        body.text->append(static_cast<const char*>(bytes.data()),
                          std::min(bytes.size(), body.limit - body.text->size()));
        return bytes.size();
      }
      value_type& body;
    };
  };

  // Simple servers end lines without CR, or omit the blank after the status. Beast refuses both, so both are repaired.
  Result<> add_to_header(char c) {
    if (++header_bytes_ > kMaxHeader) return fail(Code::Invalid, "the header of the response is too large");
    if ((c == '\r' || c == '\n') && pending_.size() == std::string_view("HTTP/1.1 200").size()) pending_ += ' ';
    if (c == '\n' && !pending_.ends_with('\r')) pending_ += '\r';
    pending_ += c;
    if (pending_.size() == 5 && pending_ != "HTTP/") return fail(Code::Invalid, "malformed HTTP response");
    return pending_.ends_with("\r\n\r\n") ? parse_header() : Result<>();
  }

  Result<> parse_header() {
    parser_.emplace();
    parser_->header_limit(2 * kMaxHeader);
    parser_->body_limit(UINT64_MAX);
    parser_->skip(head_only_);
    parser_->eager(true);
    auto& message = parser_->get();
    message.body() = {&answer_.body, kept_body_};
    TRY(put());
    if (!parser_->is_header_done() || message.result_int() < 100) return fail(Code::Invalid, "malformed HTTP response");
    if (message.result_int() < 200 && message.result_int() != 101) return {};
    answer_.status = message.result_int();
    answer_.reason = std::string(message.reason());
    answer_.location = std::string(message[boost::beast::http::field::location]);
    for (const auto& field : message) answer_.headers.emplace_back(field.name_string(), field.value());
    return {};
  }

  Result<> parse_body() {
    if (!parser_->chunked() || pending_.size() >= kLastChunk) TRY(put());
    if (pending_.size() > kMaxHeader) return fail(Code::Invalid, "a chunk header of the response is too large");
    return {};
  }

  Result<> put() {
    boost::system::error_code error;
    pending_.erase(0, parser_->put(boost::asio::const_buffer(pending_.data(), pending_.size()), error));
    if (!error || error == boost::beast::http::error::need_more) return {};
    return fail(Code::Invalid, "malformed HTTP response: " + error.message());
  }

  const bool head_only_;
  const size_t kept_body_;
  size_t header_bytes_ = 0;
  std::string pending_;  // not consumed by the parser yet
  Http1Answer answer_;
  std::optional<boost::beast::http::response_parser<Prefix>> parser_;
};

Http1AnswerDecoder::Http1AnswerDecoder(std::string_view method, size_t kept_body)
    : impl_(std::make_unique<Impl>(method == "HEAD", kept_body)) {}
Http1AnswerDecoder::~Http1AnswerDecoder() = default;

Result<bool> Http1AnswerDecoder::feed(std::string_view bytes) { return impl_->feed(bytes); }
const Http1Answer& Http1AnswerDecoder::answer() const { return impl_->answer(); }
Http1Answer Http1AnswerDecoder::take_answer() { return std::move(impl_->answer()); }

std::string_view Http1Answer::header(std::string_view name) const {
  const auto found =
      std::ranges::find_if(headers, [&](const auto& one) { return boost::beast::iequals(one.first, name); });
  return found == headers.end() ? std::string_view() : found->second;
}

}  // namespace witan::wire
