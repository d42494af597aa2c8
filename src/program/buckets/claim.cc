#include "program/buckets/claim.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/printable.h"
#include "foundation/base/text.h"

namespace witan::buckets {

Result<> Claim::take(const std::function<void(const std::string&)>& on_wait) {
  Transport& transport = bucket_.transport();
  TRY(find_generation());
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

std::string Claim::key_of(uint64_t generation) const {
  return generation == 0 ? key_ : fmt::format("{}.{}", key_, generation);
}

Result<> Claim::find_generation() {
  const std::string folder = key_.substr(0, key_.rfind('/') + 1);
  const std::vector<std::string> names = TRY(bucket_.list(folder));
  for (const std::string& name : names) {
    const uint64_t number = whole_text_as<uint32_t>(name.substr(name.rfind('.') + 1)).value_or(0);
    if (folder + name == key_of(number)) generation_ = std::max(generation_.load(), number);
  }
  return {};
}

Result<Claim::State> Claim::read() {
  constexpr int kMostSteps = 100;  // ends the search in a store that answers every name
  State state = TRY(read_generation(generation_));
  for (int step = 0; step < kMostSteps; ++step) {
    const State next = TRY(read_generation(state.generation + 1));
    if (next.etag.empty()) break;
    state = next;
    generation_ = state.generation;
  }
  return state;
}

Result<Claim::State> Claim::read_generation(uint64_t generation) {
  constexpr std::string_view kMark = "witan archiver ";
  constexpr size_t kLongestHolder = 300;
  const std::string name = key_of(generation);
  const Result<Response> object = bucket_.call({"GET", name});
  if (!object && object.error().code == Code::NotFound) return State{"", "", generation};
  if (!object) return object.error();
  const std::string etag = object->header("etag");
  if (etag.empty())
    return fail(Code::Refused, bucket_.url_of(name) + ": the answer has no ETag: check AWS_ENDPOINT_URL");
  const std::string line = object->body.substr(0, object->body.find('\n'));
  if (line.starts_with(kMark)) return State{line.substr(kMark.size(), kLongestHolder), etag, generation};
  // The copy of a directory may have that directory's lock, with the id of a process.
  if (object->body.find_first_not_of("0123456789\n") == std::string::npos) return State{"", etag, generation};
  return fail(Code::Refused, bucket_.url_of(name) + " belongs to another program: give the archive its own prefix");
}

Result<Claim::State> Claim::read_own() {
  State seen = TRY(read());
  if (seen.holder != holder_ && !seen.etag.empty()) return taken_by(seen.holder);
  return seen;
}

Result<> Claim::write(const State& seen, const std::string& holder) {
  Result<> written = replace(seen, holder);
  if (written || written.error().code != Code::Exhausted) return written;
  // The store may check its limit before the condition, and another process may have written the last version.
  const State now = TRY(read());
  if (now.etag != seen.etag) return now.holder == holder ? Result<>() : taken_by(now.holder);
  TRY(replace({"", "", seen.generation + 1}, holder));
  generation_ = seen.generation + 1;
  return {};
}

// Tries the forms of the condition in turn. Ceph 16 sends an ETag in quotes, but compares If-Match without them. The
// last attempt has no condition, for a store that lacks conditions or rejects a condition that holds.
Result<> Claim::replace(const State& seen, const std::string& holder) {
  // The ETag of an object is a digest, so each write needs another text.
  const std::string text = fmt::format("witan archiver {}\n{}\n", holder, ++writes_);
  std::string bare_etag = seen.etag;
  std::erase(bare_etag, '"');
  Bucket::Call put{.method = "PUT", .key = key_of(seen.generation), .body = text};
  const bool is_bare_first = wants_bare_etag_;
  for (const bool is_bare : {is_bare_first, !is_bare_first}) {
    put.headers =
        seen.etag.empty() ? Fields{{"if-none-match", "*"}} : Fields{{"if-match", is_bare ? bare_etag : seen.etag}};
    const Result<Response> written = bucket_.call(put);
    if (written) {
      wants_bare_etag_ = is_bare;
      return {};
    }
    const bool store_lacks_conditions = written.error().code == Code::Invalid;
    if (store_lacks_conditions) break;
    const bool condition_has_failed = written.error().code == Code::Exists;
    if (!condition_has_failed) return written.error();
    // The condition also fails in the repetition of a write whose answer was lost.
    const State now = TRY(read_generation(seen.generation));
    if (now.etag != seen.etag) return now.holder == holder ? Result<>() : taken_by(now.holder);
  }
  put.headers.clear();
  TRY(bucket_.call(put));
  return {};
}

Error Claim::taken_by(const std::string& holder) const {
  return {Code::Exists, fmt::format("another archiver has taken {} ({}): give each archiver its own prefix",
                                    bucket_.url_of(key()), holder.empty() ? "it has ended" : printable(holder))};
}

}  // namespace witan::buckets
