#include "api/consul/reply.h"

#include <algorithm>
#include <optional>

#include "api/consul/member_client.h"
#include "foundation/base/text.h"
#include "foundation/wire/consul_refusal.h"
#include "foundation/wire/gzip.h"

namespace witan::api::consul {

Result<uint64_t> parse_number(std::string_view text, std::string_view message) {
  if (const auto number = whole_text_as<uint64_t>(text)) return *number;
  return fail(Code::Invalid, std::string(message));
}

Result<bool> parse_flag(std::string_view text, std::string_view message) {
  for (const std::string_view word : {"1", "t", "T", "true", "True", "TRUE"}) {
    if (text == word) return true;
  }
  for (const std::string_view word : {"0", "f", "F", "false", "False", "FALSE"}) {
    if (text == word) return false;
  }
  return fail(Code::Invalid, std::string(message));
}

Reply error_reply(const Error& error) {
  if (discovery::is_denial(error)) {
    Reply denial = text_reply(403, error.message);
    if (error.code == Code::Unavailable) denial.headers = std::string(wire::kUnconfirmedHeader) + ": true\r\n";
    return denial;
  }
  switch (error.code) {
    case Code::Invalid: return text_reply(400, error.message);
    case Code::NotFound: return text_reply(404, error.message);
    case Code::OutOfRange: return text_reply(413, error.message);
    case Code::Exhausted: return text_reply(429, error.message);
    default: break;
  }
  Reply reply = text_reply(500, error.message);
  if (error.code == Code::Unavailable) reply.headers = std::string(kNotAppliedHeader) + ": true\r\n";
  return reply;
}

std::string index_headers(const LiveView& live, int64_t index) {
  return fmt::format("X-Consul-Index: {}\r\nX-Consul-Knownleader: {}\r\nX-Consul-Lastcontact: {}\r\n", index,
                     !live.view().membership().leader.empty(), live.leaderless() / milliseconds(1));
}

Result<std::string> body_of(Result<Reply> reply) {
  if (!reply) return reply.error();
  if (reply->status != 200) return fail(Code::Refused, std::move(reply->head));
  std::string rows;
  for (size_t i = 0; i < reply->rows; ++i) {
    if (const std::string row = TRY(reply->row(i)); !row.empty()) rows.append(rows.empty() ? "" : ",").append(row);
  }
  return reply->head + rows + reply->tail;
}

Result<Reply> collection_reply(size_t count, std::string_view filter, Function<Result<std::string>(size_t)> json,
                               Function<std::string(size_t)> name) {
  const discovery::Filter parsed = TRY(discovery::Filter::parse(filter));
  Reply reply{.head = name ? "{" : "[", .rows = count, .slow_rows = !parsed.empty(), .tail = name ? "}" : "]"};
  reply.row = [parsed, json = std::move(json), name = std::move(name)](size_t i) mutable -> Result<std::string> {
    std::string value = TRY(json(i));
    if (value.empty() || !TRY(parsed.matches(value))) return "";
    return name ? wire::JsonWriter().key(name(i)).raw(value).take() : std::move(value);
  };
  return reply;
}

void send(HttpServer& http, HttpKey key, const EncodedPtr& reply, std::string headers) {
  headers += reply->headers;
  http.answer(key, {.status = reply->status,
                    .content_type = reply->content_type,
                    .headers = headers,
                    .shared_body = {reply, &reply->pieces}});
}

class Encoder::Job {
 public:
  Job(Encoder& encoder, Reply reply, Format format)
      : encoder_(encoder), reply_(std::move(reply)), format_(format), text_(std::move(reply_.head)) {}

  // Encodes one slice. Returns null if more is left.
  EncodedPtr step() {
    const Result<bool> last = add_rows();
    if (!last) return replace_by(last.error());
    if (*last || text_.size() >= kPieceBytes) add_piece(*last);
    // The first slice of a long reply shows how much memory to wait for.
    const bool fits = reserved_ != nullptr ? reserved_->grow_to(bytes_ + work_bytes())
                                           : out_->memory.resize(bytes_ + text_.size()) || !*last;
    if (!fits) return refuse();
    if (!*last) return nullptr;
    reserved_ = nullptr;
    out_->memory.resize(bytes_);
    out_->status = reply_.status;
    out_->content_type = reply_.content_type;
    out_->headers = reply_.headers + "Vary: Accept-Encoding\r\nX-Consul-Default-Acl-Policy: ";
    out_->headers += encoder_.denies_ && encoder_.denies_() ? "deny\r\n" : "allow\r\n";
    if (gzip_) out_->headers += "Content-Encoding: gzip\r\n";
    return out_;
  }

  // Requires a step() that has returned null.
  size_t expected_bytes() const {
    return (bytes_ + text_.size()) / std::max<size_t>(next_, 1) * reply_.rows + work_bytes();
  }
  void set_reservation(env::Reservation reserved) { reserved_ = std::move(reserved); }

  EncodedPtr refuse() {
    if (reply_.after_write) {
      return replace_by({Code::Unknown, "the transaction was applied, but its answer needs too much memory"});
    }
    return replace_by({Code::Exhausted, "rate limit exceeded: large answers use too much memory; ask for less"});
  }

  Function<void(EncodedPtr)> done;
  Function<bool()> wanted;

 private:
  // The data behind the rows, a filter and zlib take memory until the end.
  size_t work_bytes() const {
    return reply_.rows * 128 + kPieceBytes + (reply_.slow_rows ? 1 << 20 : 0) + wire::Gzip::kMemory;
  }

  static constexpr size_t kPieceBytes = 64 << 10;
  static constexpr size_t kCompressFrom = 1400;  // as in Consul

  // The error has no rows and is short, so one step encodes it.
  EncodedPtr replace_by(const Error& error) { return Job(encoder_, error_reply(error), {}).step(); }

  // Returns true after the last row.
  Result<bool> add_rows() {
    for (int left = reply_.slow_rows ? 8 : 256; left > 0 && next_ < reply_.rows && text_.size() < kPieceBytes; --left) {
      const std::string row = TRY(reply_.row(next_));
      ++next_;
      if (!row.empty() && std::exchange(has_rows_, true) && !reply_.binary) text_ += ',';
      text_ += row;
    }
    if (next_ == reply_.rows) text_ += reply_.tail;
    return next_ == reply_.rows;
  }

  void add_piece(bool last) {
    std::string piece = std::exchange(text_, {});
    if (format_.pretty && reply_.content_type.ends_with("json")) {
      piece = wire::indent_json(piece, depth_) + (last ? "\n" : "");
    }
    // Only the last piece can be short, so the first piece decides.
    if (format_.gzip && !reply_.binary && !gzip_ && piece.size() >= kCompressFrom) gzip_.emplace();
    if (gzip_) piece = gzip_->compress(piece, last);
    bytes_ += piece.size();
    if (!piece.empty()) out_->pieces.emplace_back(piece);
  }

  Encoder& encoder_;
  Reply reply_;
  const Format format_;
  std::string text_;  // not in a piece yet
  size_t next_ = 0;   // row
  bool has_rows_ = false;
  size_t depth_ = 0;
  size_t bytes_ = 0;
  std::optional<wire::Gzip> gzip_;
  env::Reservation reserved_;
  const std::shared_ptr<Encoded> out_ = std::make_shared<Encoded>(encoder_.memory_);
};

void Encoder::encode(Result<Reply> reply, Format format, Function<void(EncodedPtr)> done, Function<bool()> wanted,
                     std::string_view sender) {
  const auto job = std::make_shared<Job>(*this, reply ? std::move(*reply) : error_reply(reply.error()), format);
  if (EncodedPtr encoded = job->step()) return done(std::move(encoded));
  if (memory_.overflows()) return done(job->refuse());  // each waiting job keeps its first slice
  job->done = std::move(done);
  job->wanted = std::move(wanted);
  const auto is_wanted = [job] { return !job->wanted || job->wanted(); };
  const auto slice = [job, is_wanted] {
    if (!is_wanted()) return true;
    const EncodedPtr encoded = job->step();
    if (encoded) job->done(encoded);
    return encoded != nullptr;
  };
  auto start = [this, job, slice, name = std::string(sender)](Result<env::Reservation> memory) {
    if (memory) {
      job->set_reservation(std::move(*memory));
      turns_.add(slice, {}, name);
    } else if (memory.error().code == Code::Exhausted) {
      job->done(job->refuse());
    }
  };
  reservations_.add(sender, {job->expected_bytes(), is_wanted, std::move(start)});
}

}  // namespace witan::api::consul
