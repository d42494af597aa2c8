#include "program/buckets/claim.h"

#include <functional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "foundation/base/printable.h"

namespace witan::buckets {

Result<> Claim::take(const std::function<void(const std::string&)>& on_wait) {
  Transport& transport = bucket_.transport();
  const State first = TRY(read());
  if (!first.holder.empty()) on_wait(printable(first.holder));
  const Instant end = transport.now() + kAbandonedAfter;
  State seen = first;
  while (!seen.holder.empty() && transport.now() < end) {
    transport.pause(seconds(1));
    seen = TRY(read());
    if (!seen.holder.empty() && seen.etag != first.etag) return taken_by(seen.holder);
  }
  return write(seen, holder_);
}

Result<> Claim::renew() {
  const Instant begun = bucket_.transport().now();
  const State seen = TRY(read_own());
  TRY(write(seen, holder_));
  // The other half of the time is for the request that follows confirm().
  certain_until_ = begun + kAbandonedAfter / 2;
  return {};
}

Result<> Claim::confirm() {
  if (bucket_.transport().now() >= certain_until_.load()) TRY(read_own());
  return {};
}

// The object stays, because few stores can delete under a condition. After a failure, the next taker waits.
void Claim::release() {
  if (const Result<State> seen = read_own()) (void)write(*seen, "");
}

Result<Claim::State> Claim::read() {
  constexpr std::string_view kMark = "witan archiver ";
  constexpr size_t kLongestHolder = 300;
  const Result<Response> object = bucket_.call({"GET", key_});
  if (!object) return object.error().code == Code::NotFound ? Result<State>() : object.error();
  const std::string etag = object->header("etag");
  if (etag.empty())
    return fail(Code::Refused, bucket_.url_of(key_) + ": the answer has no ETag: check AWS_ENDPOINT_URL");
  const std::string line = object->body.substr(0, object->body.find('\n'));
  if (line.starts_with(kMark)) return State{line.substr(kMark.size(), kLongestHolder), etag};
  // The copy of a directory may have that directory's lock, with the id of a process.
  if (object->body.find_first_not_of("0123456789\n") == std::string::npos) return State{"", etag};
  return fail(Code::Refused, bucket_.url_of(key_) + " belongs to another program: give the archive its own prefix");
}

Result<Claim::State> Claim::read_own() {
  State seen = TRY(read());
  if (seen.holder != holder_ && !seen.etag.empty()) return taken_by(seen.holder);
  return seen;
}

Result<> Claim::write(const State& seen, const std::string& holder) {
  // The ETag of an object is a digest, so each write needs another text.
  const std::string text = fmt::format("witan archiver {}\n{}\n", holder, ++writes_);
  Bucket::Call put{.method = "PUT", .key = key_, .body = text};
  put.headers = seen.etag.empty() ? Fields{{"if-none-match", "*"}} : Fields{{"if-match", seen.etag}};
  Result<Response> written = bucket_.call(put);
  const bool store_lacks_conditions = !written && written.error().code == Code::Invalid;
  if (store_lacks_conditions) {
    put.headers.clear();
    written = bucket_.call(put);
  }
  if (written) return {};
  const bool condition_has_failed = written.error().code == Code::Exists;
  if (!condition_has_failed) return written.error();
  // The condition also fails in the repetition of a write whose answer was lost.
  const State now = TRY(read());
  if (now.holder != holder) return taken_by(now.holder);
  if (now.etag != seen.etag) return {};
  return fail(Code::Refused, bucket_.url_of(key_) + ": the store refuses a conditional write whose condition holds");
}

Error Claim::taken_by(const std::string& holder) const {
  return {Code::Exists, fmt::format("another archiver has taken {} ({}): give each archiver its own prefix",
                                    bucket_.url_of(key_), holder.empty() ? "it has ended" : printable(holder))};
}

}  // namespace witan::buckets
