#include "console/walk.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

namespace witan::console {
namespace {

// A visit that searches or parses this many bytes takes some milliseconds.
constexpr size_t kBytesPerTurn = size_t{1} << 20;

struct Walker {
  Context& context;
  Visitor visitor;
  Walk work;
};

void read_slice(const std::shared_ptr<Walker>& walker);

// `end` is the end of the keys that were requested.
void visit_slice(const std::shared_ptr<Walker>& walker, const store::RangeResult& slice, const std::string& end) {
  Walk& work = walker->work;
  std::string skip_to;
  size_t bytes = 0;
  for (const store::KeyVersion& key : slice.items) {
    if (key.key.view() < skip_to) continue;
    if (bytes > kBytesPerTurn) {
      work.range.begin = key.key.view();
      return read_slice(walker);
    }
    bytes += key.key.size() + (work.reads_values ? key.version->value.size() : 0);
    skip_to.clear();
    if (!work.visit(key, skip_to)) return work.done(std::string(key.key.view()));
  }
  if (!slice.more && end.empty()) return work.done(std::nullopt);
  work.range.begin = std::max(skip_to, slice.more ? std::string(slice.items.back().key.view()) + '\0' : end);
  read_slice(walker);
}

void read_slice(const std::shared_ptr<Walker>& walker) {
  const store::KeyRange& rest = walker->work.range;
  const auto allowed = walker->visitor.rights->next_allowed(auth::Resource::Key, auth::Verb::Read, rest.begin);
  if (!allowed || (!rest.end.empty() && allowed->begin >= rest.end)) return walker->work.done(std::nullopt);
  const bool ends_earlier = !allowed->end.empty() && (rest.end.empty() || allowed->end < rest.end);
  const std::string end(ends_earlier ? allowed->end : rest.end);
  read_range(walker->context, walker->visitor,
             {.range = {allowed->begin, end}, .limit = static_cast<int64_t>(walker->work.slice)},
             [walker, end](Result<store::RangeResult> slice) {
               if (!slice) return walker->work.done(std::unexpected(std::move(slice.error())));
               visit_slice(walker, *slice, end);
             });
}

}  // namespace

void walk(Context& context, Visitor visitor, Walk work) {
  read_slice(std::make_shared<Walker>(context, std::move(visitor), std::move(work)));
}

void read_range(Context& context, const Visitor& visitor, const store::Range& range,
                Function<void(Result<store::RangeResult>)> done) {
  context.client.read(visitor.caller(), range, node::Consistency::Local,
                      [done = std::move(done)](node::Answer<node::Done> answer) mutable {
                        if (!answer) return done(std::unexpected(error_of(answer.error())));
                        if (answer->reply.failure) return done(std::unexpected(error_of(answer->reply.failure)));
                        done(std::get<store::RangeResult>(std::move(answer->reply.result)));
                      });
}

}  // namespace witan::console
