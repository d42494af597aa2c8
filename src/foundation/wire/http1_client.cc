#include "foundation/wire/http1_client.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/base/text.h"

namespace witan::wire {
namespace {

bool is_token_byte(char c) { return absl::ascii_isalnum(c) || std::string_view("!#$%&'*+-.^_`|~").contains(c); }

bool is_http_token(std::string_view text) { return !text.empty() && std::ranges::all_of(text, is_token_byte); }

bool same_http_word(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, absl::ascii_tolower, absl::ascii_tolower);
}

std::string_view without_blanks(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

// The message quotes nothing of the response, because the message may be logged.
Error malformed_response(std::string_view why) {
  return {Code::Invalid, fmt::format("malformed HTTP response: {}", why)};
}

bool has_control_character(std::string_view text) {
  return std::ranges::any_of(text, [](char c) { return absl::ascii_iscntrl(c) && c != '\t'; });
}

}  // namespace

void Http1Call::set_default(std::string_view name, std::string_view value) {
  const auto matches = [&](const auto& header) { return same_http_word(header.first, name); };
  if (std::ranges::none_of(headers, matches)) headers.emplace(headers.begin(), name, value);
}

void Http1Call::erase_header(std::string_view name) {
  std::erase_if(headers, [&](const auto& header) { return same_http_word(header.first, name); });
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
  return out + (call.keeps_connection ? "\r\n" : "Connection: close\r\n\r\n") + call.body;
}

// RFC 9112, with the tolerance of Go's net/http. Beast's parser refuses responses that Go accepts.
class Http1AnswerDecoder::Impl {
 public:
  Impl(bool head_only, size_t kept_body) : head_only_(head_only), kept_body_(kept_body) {}

  Result<bool> feed(std::string_view bytes) {
    while (!bytes.empty() && part_ != Part::End) {
      if (part_ == Part::Body || part_ == Part::Chunk) {
        take_body(bytes);
      } else {
        TRY(take_line(bytes));
      }
    }
    return part_ == Part::End;
  }
  bool ends_with_connection() const { return part_ == Part::Body && !head_.length; }
  Http1Answer& answer() { return answer_; }

 private:
  enum class Part : uint8_t { StatusLine, Fields, Body, ChunkSize, Chunk, ChunkEnd, Trailer, End };
  static constexpr size_t kMaxChunkLine = 4096;

  // A header that is not complete yet.
  struct Head {
    Http1Answer answer;
    bool has_encodings = false;  // the version is at least 1.1
    bool chunked = false;
    std::optional<uint64_t> length;
    std::string field;  // the last field, which the next line may continue
  };

  void take_body(std::string_view& bytes) {
    const std::string_view piece = bytes.substr(0, left_);
    answer_.body.append(piece.substr(0, kept_body_ - answer_.body.size()));
    bytes.remove_prefix(piece.size());
    left_ -= piece.size();
    if (left_ == 0) part_ = part_ == Part::Chunk ? Part::ChunkEnd : Part::End;
  }

  Result<> take_line(std::string_view& bytes) {
    const std::string_view piece = bytes.substr(0, std::min(bytes.find('\n'), bytes.size() - 1) + 1);
    bytes.remove_prefix(piece.size());
    if (part_ == Part::ChunkSize || part_ == Part::ChunkEnd) {
      if (line_.size() + piece.size() > kMaxChunkLine) return malformed_response("a chunk header is too large");
    } else if ((header_bytes_ += piece.size()) > kMaxHeader) {
      return fail(Code::Invalid, "the header of the response is too large");
    }
    line_ += piece;
    if (part_ == Part::StatusLine && !std::string_view("HTTP/").starts_with(std::string_view(line_).substr(0, 5))) {
      return fail(Code::Invalid, "malformed HTTP response");
    }
    if (!line_.ends_with('\n')) return {};
    TRY(on_line(std::string_view(line_).substr(0, line_.size() - (line_.ends_with("\r\n") ? 2 : 1))));
    line_.clear();
    return {};
  }

  Result<> on_line(std::string_view line) {
    if (part_ == Part::StatusLine) return on_status_line(line);
    if (part_ == Part::Fields) return on_field_line(line);
    if (part_ == Part::ChunkSize) {
      const auto size = whole_text_as<uint64_t>(without_blanks(line.substr(0, line.find(';'))), 16);
      if (!size) return malformed_response("bad chunk size");
      left_ = *size;
      part_ = left_ == 0 ? Part::Trailer : Part::Chunk;
    } else if (line.empty()) {
      part_ = part_ == Part::Trailer ? Part::End : Part::ChunkSize;
    } else if (part_ == Part::ChunkEnd) {
      return malformed_response("a chunk is longer than its size");
    }
    return {};
  }

  Result<> on_status_line(std::string_view line) {
    const std::string_view version = line.substr(0, line.find(' '));
    if (version.size() != 8 || !absl::ascii_isdigit(line[5]) || line[6] != '.' || !absl::ascii_isdigit(line[7])) {
      return malformed_response("bad version");
    }
    const std::string_view rest = without_blanks(line.substr(version.size()));
    const std::string_view code = rest.substr(0, rest.find(' '));
    const uint64_t status = code.size() == 3 ? whole_text_as<uint64_t>(code, 10).value_or(0) : 0;
    if (status < 100) return malformed_response("bad status");
    head_ = {.has_encodings = version >= "HTTP/1.1"};
    head_.answer.status = static_cast<unsigned>(status);
    head_.answer.reason = rest.substr(std::min<size_t>(4, rest.size()));
    part_ = Part::Fields;
    return {};
  }

  Result<> on_field_line(std::string_view line) {
    if (line.starts_with(' ') || line.starts_with('\t')) {
      if (head_.field.empty()) return malformed_response("the first field is indented");
      head_.field.append(" ").append(without_blanks(line));
      return {};
    }
    if (!head_.field.empty()) TRY(on_field(head_.field));
    head_.field = line;
    if (line.empty()) begin_body();
    return {};
  }

  // A name may contain spaces, and is then another name: "Content-Length : 5" sets no length.
  Result<> on_field(std::string_view field) {
    const std::string_view name = field.substr(0, field.find(':'));
    if (name.size() == field.size()) return malformed_response("a field has no colon");
    const std::string_view value = without_blanks(field.substr(name.size() + 1));
    if (!std::ranges::all_of(name, [](char c) { return c == ' ' || is_token_byte(c); })) {
      return malformed_response("bad field name");
    }
    if (has_control_character(value)) return malformed_response("bad field value");
    if (same_http_word(name, "content-length")) {
      const std::optional<uint64_t> length = whole_text_as<uint64_t>(value, 10);
      if (!length || head_.length.value_or(*length) != *length) return malformed_response("bad Content-Length");
      head_.length = length;
    } else if (same_http_word(name, "transfer-encoding") && head_.has_encodings && !same_http_word(value, "identity")) {
      // Only newer versions of Go refuse "identity".
      if (std::exchange(head_.chunked, true) || !same_http_word(value, "chunked")) {
        return malformed_response("unsupported Transfer-Encoding");
      }
    } else if (same_http_word(name, "location") && head_.answer.location.empty()) {
      head_.answer.location = value;
    }
    if (head_.answer.headers.size() < kMaxFields) head_.answer.headers.emplace_back(name, value);
    return {};
  }

  void begin_body() {
    const unsigned status = head_.answer.status;
    if (status < 200 && status != 101) {
      part_ = Part::StatusLine;
      return;
    }
    answer_ = std::move(head_.answer);
    left_ = head_.length.value_or(UINT64_MAX);
    part_ = head_.chunked ? Part::ChunkSize : left_ == 0 ? Part::End : Part::Body;
    if (head_only_ || status == 101 || status == 204 || status == 304) part_ = Part::End;
  }

  const bool head_only_;
  const size_t kept_body_;
  Part part_ = Part::StatusLine;
  std::string line_;         // incomplete
  size_t header_bytes_ = 0;  // <= kMaxHeader
  uint64_t left_ = 0;        // bytes of the body or of the chunk
  Head head_;
  Http1Answer answer_;
};

Http1AnswerDecoder::Http1AnswerDecoder(std::string_view method, size_t kept_body)
    : impl_(std::make_unique<Impl>(method == "HEAD", kept_body)) {}
Http1AnswerDecoder::~Http1AnswerDecoder() = default;

Result<bool> Http1AnswerDecoder::feed(std::string_view bytes) { return impl_->feed(bytes); }
bool Http1AnswerDecoder::ends_with_connection() const { return impl_->ends_with_connection(); }
const Http1Answer& Http1AnswerDecoder::answer() const { return impl_->answer(); }
Http1Answer Http1AnswerDecoder::take_answer() { return std::move(impl_->answer()); }

std::string_view Http1Answer::header(std::string_view name) const {
  const auto found = std::ranges::find_if(headers, [&](const auto& one) { return same_http_word(one.first, name); });
  return found == headers.end() ? std::string_view() : found->second;
}

}  // namespace witan::wire
