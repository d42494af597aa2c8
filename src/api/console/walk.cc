#include "api/console/walk.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "core/store/acl.h"

namespace witan::console {
namespace {

// A visit that searches or parses this many bytes takes some milliseconds.
constexpr size_t kBytesPerTurn = size_t{1} << 20;

struct Walker {
  Context& context;
  Visitor visitor;
  Walk work;
};

Result<store::Reply> reply_of(node::Answer<node::Done> answer) {
  if (!answer) return std::unexpected(error_of(answer.error()));
  if (answer->reply.failure) return std::unexpected(error_of(answer->reply.failure));
  return std::move(answer->reply);
}

store::RangeResult& range_in(store::Reply& reply, size_t operation) {
  return std::get<store::RangeResult>(std::get<store::TxnResult>(reply.result).results[operation].what);
}

// Reads the ranges in one transaction, because only a transaction can have needs or return ACLs.
void read_together(Context& context, const node::Caller& caller, const std::vector<store::Range>& ranges,
                   Function<void(Result<store::Reply>)> done) {
  store::Txn txn;
  for (const store::Range& range : ranges) txn.success.push_back({range});
  context.client.read(
      caller, txn, node::Consistency::Local,
      [done = std::move(done)](node::Answer<node::Done> answer) mutable { done(reply_of(std::move(answer))); });
}

void read_in_txn(Context& context, const node::Caller& caller, const store::Range& range, RangeDone done) {
  read_together(context, caller, {range}, [done = std::move(done)](Result<store::Reply> reply) mutable {
    if (!reply) return done(std::unexpected(reply.error()));
    done(std::move(range_in(*reply, 0)));
  });
}

// `need` must outlive the result.
node::Caller caller_with(const Visitor& visitor, const auth::Need& need) {
  node::Caller caller = visitor.caller();
  caller.needs = {&need, 1};
  return caller;
}

bool is_hidden_by_acl(const Visitor& visitor, const store::RangeResult& slice, std::string_view key) {
  const auto found = std::ranges::lower_bound(slice.acls, key, {}, [](const auto& one) { return one.first.view(); });
  if (found == slice.acls.end() || found->first.view() != key) return false;
  return !store::allows(found->second, visitor.caller().principals, store::perm::kRead);
}

// Adjacent keys that a visitor may read.
struct ReadableRun {
  store::KeyRange keys;
  bool by_entry_rules = false;
};

std::optional<ReadableRun> next_run(const Visitor& visitor, std::string_view from) {
  const auto keys = visitor.rights->next_allowed(auth::Resource::Key, auth::Verb::Read, from);
  const auto entries = visitor.entries.next_listed(from);
  if (entries && (!keys || entries->begin <= keys->begin)) return ReadableRun{*entries, true};
  if (!keys) return std::nullopt;
  return ReadableRun{{std::string(keys->begin), std::string(keys->end)}};
}

void read_slice(const std::shared_ptr<Walker>& walker);

// `end` is the end of the keys that were requested.
void visit_slice(const std::shared_ptr<Walker>& walker, const store::RangeResult& slice, const std::string& end) {
  Walk& work = walker->work;
  std::string skip_to;
  size_t bytes = 0;
  for (const store::KeyVersion& key : slice.items) {
    if (key.key.view() < skip_to || is_hidden_by_acl(walker->visitor, slice, key.key)) continue;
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
  const std::optional<ReadableRun> run = next_run(walker->visitor, rest.begin);
  if (!run || (!rest.end.empty() && run->keys.begin >= rest.end)) return walker->work.done(std::nullopt);
  const bool ends_earlier = !run->keys.end.empty() && (rest.end.empty() || run->keys.end < rest.end);
  const std::string end(ends_earlier ? run->keys.end : rest.end);
  store::Range range{.range = {run->keys.begin, end}, .limit = static_cast<int64_t>(walker->work.slice)};
  auto on_slice = [walker, end](Result<store::RangeResult> slice) {
    if (!slice) return walker->work.done(std::unexpected(std::move(slice.error())));
    visit_slice(walker, *slice, end);
  };
  if (!run->by_entry_rules && walker->context.access.enabled()) {
    return read_range(walker->context, walker->visitor, range, std::move(on_slice));
  }
  // As in Consul's API, the member reads the entries, and visit_slice() leaves out the entries that an ACL hides.
  // The same holds for all keys without access control, because the visitor cannot log in to see the whole range.
  range.with_acls = true;
  read_in_txn(walker->context, node::Caller::member(), range, std::move(on_slice));
}

}  // namespace

void walk(Context& context, Visitor visitor, Walk work) {
  read_slice(std::make_shared<Walker>(context, std::move(visitor), std::move(work)));
}

void read_range(Context& context, const Visitor& visitor, const store::Range& range, RangeDone done) {
  context.client.read(visitor.caller(), range, node::Consistency::Local,
                      [done = std::move(done)](node::Answer<node::Done> answer) mutable {
                        Result<store::Reply> reply = reply_of(std::move(answer));
                        if (!reply) return done(std::unexpected(reply.error()));
                        done(std::get<store::RangeResult>(std::move(reply->result)));
                      });
}

void read_key(Context& context, const Visitor& visitor, std::string_view key, store::Revision revision,
              RangeDone done) {
  const store::Range wanted{.range = {.begin = key, .single = true}, .revision = revision};
  const std::optional<auth::Need> need = visitor.entries.on_key(auth::Verb::Read, key);
  if (!need || visitor.may(auth::Verb::Read, store::KeyRange::single(key))) {
    return read_range(context, visitor, wanted, std::move(done));
  }
  // The store judges a need by the present ACL only, but a deleted znode with this name may have had another ACL.
  auto on_versions = [done = std::move(done)](Result<store::Reply> reply) mutable {
    if (!reply) return done(std::unexpected(reply.error()));
    store::RangeResult& found = range_in(*reply, 0);
    const std::vector<store::KeyVersion>& present = range_in(*reply, 1).items;
    std::erase_if(found.items, [&](const store::KeyVersion& past) {
      return present.empty() || present.front().version->create_revision != past.version->create_revision;
    });
    done(std::move(found));
  };
  read_together(context, caller_with(visitor, *need), {wanted, {.range = wanted.range}}, std::move(on_versions));
}

void count_prefix(Context& context, const Visitor& visitor, std::string_view prefix, RangeDone done) {
  const std::string end = auth::end_of_prefix(prefix);
  const store::Range range{.range = {prefix, end}, .count_only = true};
  const std::optional<auth::Need> need = visitor.entries.on_prefix(auth::Verb::Read, prefix);
  // As in read_slice(), one protected znode must not hide a whole folder.
  if (!context.access.enabled()) return read_in_txn(context, node::Caller::member(), range, std::move(done));
  if (!need) return read_range(context, visitor, range, std::move(done));
  read_in_txn(context, caller_with(visitor, *need), range, std::move(done));
}

}  // namespace witan::console
