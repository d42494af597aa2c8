// The endpoints that read keys.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>

#include "api/console/call.h"
#include "api/console/walk.h"
#include "core/serving/member_keys.h"

namespace witan::console {
namespace {

constexpr size_t kRows = 200;          // of a page
constexpr size_t kPreviewBytes = 120;  // of a value in a row
// Keys and values of one answer, unless its first key is larger.
constexpr size_t kAnswerBytes = size_t{4} << 20;
constexpr size_t kKeyOverhead = 100;          // the JSON of a key's metadata
constexpr size_t kMaxListedValue = 64 << 10;  // the records of recipes are smaller
constexpr size_t kVersions = 20;
// A search ends after this time with the place at which it can continue.
constexpr Duration kLongestSearch = milliseconds(700);

using Rest = Result<std::optional<std::string>>;

// The keys below the field `prefix`, from the field `from` on.
Result<store::KeyRange> requested_range(const Call& call) {
  const std::string prefix = TRY(bytes_of(call.in("prefix")));
  const std::string from = TRY(bytes_of(call.in("from")));
  return store::KeyRange{std::max(prefix, from), auth::end_of_prefix(prefix)};
}

// The same for the keys of a recipe, whose page would take an empty list for a fact.
Result<store::KeyRange> readable_range(Call& call) {
  call.target = TRY(bytes_of(call.in("prefix")));
  store::KeyRange range = TRY(requested_range(call));
  if (!call.visitor.may(auth::Verb::Read, range)) return std::unexpected(denied("read these keys"));
  return range;
}

bool may_use_key(const Visitor& visitor, auth::Verb verb, std::string_view key) {
  return visitor.may(verb, store::KeyRange::single(key)) || visitor.entries.on_key(verb, key);
}

bool may_count(const Visitor& visitor, std::string_view prefix) {
  return visitor.may(auth::Verb::Read, discovery::prefix_range(prefix)) ||
         visitor.entries.on_prefix(auth::Verb::Read, prefix);
}

// Ends a list of keys.
void finish_list(Call& call, const Rest& rest) {
  if (!rest) return call.finish(std::unexpected(rest.error()));
  call.out.close(']');
  if (const std::optional<std::string>& next = *rest) call.out.field("next", base64_of(*next));
  call.finish({});
}

// Counts the rows and bytes of an answer.
class Room {
 public:
  explicit Room(size_t rows) : rows_(rows) {}
  bool take(size_t bytes) {
    if (rows_ == 0 || bytes_ >= kAnswerBytes) return false;
    --rows_;
    bytes_ += bytes + kKeyOverhead;
    return true;
  }

 private:
  size_t rows_;
  size_t bytes_ = 0;
};

// Reads the clock only after some work, because that costs as much as a key.
class Patience {
 public:
  explicit Patience(env::Loop& loop) : loop_(loop), end_(loop.now() + kLongestSearch) {}
  bool allows(size_t bytes) {
    constexpr size_t kBetweenReadings = 64 << 10;
    work_ += bytes + kKeyOverhead;
    return work_ < kBetweenReadings || (work_ = 0, loop_.now() < end_);
  }

 private:
  env::Loop& loop_;
  const Instant end_;
  size_t work_ = 0;
};

// Writes the folders from `next` on. A folder has a count if the visitor may read all its keys.
void write_folders(const CallPtr& call, const std::shared_ptr<std::vector<std::string>>& folders, size_t next,
                   const Rest& rest) {
  for (; next < folders->size(); ++next) {
    const std::string& prefix = (*folders)[next];
    call->out.open('{').field("prefix", base64_of(prefix));
    if (!may_count(call->visitor, prefix)) {
      call->out.close('}');
      continue;
    }
    auto on_count = [call, folders, next, rest](const Result<store::RangeResult>& counted) {
      if (!counted && counted.error().code != Code::Refused) return call->finish(std::unexpected(counted.error()));
      if (counted) call->out.field("count", counted->count);
      call->out.close('}');
      write_folders(call, folders, next + 1, rest);
    };
    return count_prefix(call->context, call->visitor, prefix, std::move(on_count));
  }
  finish_list(*call, rest);
}

struct History {
  std::string key;
  size_t max_value = 0;
  size_t left = 0;  // versions
  Room room{kVersions};
};

// Writes the version of the key at `revision`, and the versions before it.
void write_versions(const CallPtr& call, const std::shared_ptr<History>& history, store::Revision revision) {
  const auto write = [call, history](const Result<store::RangeResult>& found) {
    if (!found && found.error().code != Code::OutOfRange) return call->finish(std::unexpected(found.error()));
    if (found && !found->items.empty()) {
      const store::Version& version = *found->items.front().version;
      if (history->room.take(history->key.size() + std::min(version.value.size(), history->max_value))) {
        write_key(call->out, found->items.front(), history->max_value);
        if (version.version > 1 && --history->left > 0) {
          return write_versions(call, history, store::Revision(version.mod_revision.value - 1));
        }
      }
    }
    call->out.close(']').optional("compacted", !found);
    call->finish({});
  };
  read_key(call->context, call->visitor, history->key, revision, write);
}

std::string lower_case(std::string_view bytes) { return absl::AsciiStrToLower({bytes.data(), bytes.size()}); }

std::string state_in(std::string_view value) {
  constexpr size_t kMaxRecord = 256 << 10;
  constexpr size_t kMaxState = 16;
  if (value.size() > kMaxRecord) return "unreadable";
  const std::string state = wire::JsonDocument(value).root()["state"].text();
  return state.empty() || state.size() > kMaxState ? "unreadable" : state;
}

}  // namespace

Result<> list_folder(const CallPtr& call) {
  constexpr size_t kSmallSlice = 32;  // the other keys of a folder are skipped
  const size_t depth = TRY(bytes_of(call->in("prefix"))).size();
  store::KeyRange range = TRY(requested_range(*call));
  TRY(call->document.check());
  const auto folders = std::make_shared<std::vector<std::string>>();
  auto visit = [call, folders, depth, room = Room(kRows)](const store::KeyVersion& key, std::string& from) mutable {
    if (!room.take(key.key.size() + kPreviewBytes)) return false;
    const size_t slash = key.key.view().find('/', depth);
    if (slash == std::string_view::npos) {
      write_key(call->out, key, kPreviewBytes);
    } else {
      from = auth::end_of_prefix(folders->emplace_back(key.key.view().substr(0, slash + 1)));
    }
    return true;
  };
  const auto done = [call, folders](const Rest& rest) {
    if (!rest) return call->finish(std::unexpected(rest.error()));
    call->out.close(']').key("folders").open('[');
    write_folders(call, folders, 0, rest);
  };
  call->out.key("keys").open('[');
  walk(call->context, call->visitor, {std::move(range), kSmallSlice, std::move(visit), done});
  return {};
}

// The text matches in any case of its ASCII letters. The prefix is exact, because the prefix selects the range to read.
// A search in the parent folder finds a prefix of unknown case, because the text is compared with the whole key.
Result<> search_keys(const CallPtr& call) {
  constexpr size_t kMaxText = 256;  // bounds the time of a comparison
  store::KeyRange range = TRY(requested_range(*call));
  std::string text = TRY(bytes_of(call->in("text")));
  absl::AsciiStrToLower(&text);
  const bool in_values = call->in("values").flag();
  TRY(call->document.check());
  if (text.size() > kMaxText) return fail(Code::Invalid, "the text of a search has at most 256 bytes");
  auto visit = [call, text = std::move(text), in_values, room = Room(kRows), patience = Patience(call->context.loop)](
                   const store::KeyVersion& key, std::string& /*from*/) mutable {
    const std::string_view value = in_values ? key.version->value.view() : std::string_view();
    if (!patience.allows(key.key.size() + value.size())) return false;
    if (!lower_case(key.key.view()).contains(text) && !lower_case(value).contains(text)) return true;
    if (!room.take(key.key.size() + kPreviewBytes)) return false;
    write_key(call->out, key, kPreviewBytes);
    return true;
  };
  call->out.key("keys").open('[');
  walk(call->context, call->visitor,
       {std::move(range), kLargeSlice, std::move(visit), [call](const Rest& rest) { finish_list(*call, rest); }});
  return {};
}

Result<> list_keys(const CallPtr& call) {
  store::KeyRange range = TRY(readable_range(*call));
  TRY(call->document.check());
  auto visit = [call, room = Room(SIZE_MAX)](const store::KeyVersion& key, std::string& /*from*/) mutable {
    if (!room.take(key.key.size() + std::min(key.version->value.size(), kMaxListedValue))) return false;
    write_key(call->out, key, kMaxListedValue);
    return true;
  };
  call->out.key("keys").open('[');
  walk(call->context, call->visitor,
       {std::move(range), kLargeSlice / 4, std::move(visit), [call](const Rest& rest) { finish_list(*call, rest); }});
  return {};
}

// Counts the records from the field `from` on by their state, and lists a page of them.
Result<> list_records(const CallPtr& call) {
  constexpr size_t kMaxStates = 16;
  struct Tally {
    std::map<std::string, size_t> by_state;
    std::optional<std::string> next;
  };
  store::KeyRange range = TRY(readable_range(*call));
  std::string wanted = call->in("state").text();
  TRY(call->document.check());
  const auto tally = std::make_shared<Tally>();
  auto visit = [call, tally, wanted = std::move(wanted), room = Room(kRows), patience = Patience(call->context.loop)](
                   const store::KeyVersion& key, std::string& /*from*/) mutable {
    if (!patience.allows(key.version->value.size())) return false;
    const std::string state = state_in(key.version->value);
    if (tally->by_state.size() < kMaxStates || tally->by_state.contains(state)) ++tally->by_state[state];
    if (tally->next || (!wanted.empty() && state != wanted)) return true;
    if (room.take(key.key.size() + key.version->value.size())) {
      write_key(call->out, key, SIZE_MAX);
    } else {
      tally->next = key.key.view();
    }
    return true;
  };
  const auto done = [call, tally](const Rest& rest) {
    if (!rest) return call->finish(std::unexpected(rest.error()));
    call->out.close(']').key("states").open('{');
    for (const auto& [state, count] : tally->by_state) call->out.field(state, count);
    call->out.close('}').optional("incomplete", rest->has_value());
    if (!tally->next) tally->next = *rest;
    if (tally->next) call->out.field("next", base64_of(*tally->next));
    call->finish({});
  };
  call->out.key("keys").open('[');
  walk(call->context, call->visitor, {std::move(range), kLargeSlice / 4, std::move(visit), done});
  return {};
}

Result<> key_history(const CallPtr& call) {
  const auto history = std::make_shared<History>();
  call->target = history->key = TRY(bytes_of(call->in("key")));
  history->max_value = call->in("max_value").number<size_t>(SIZE_MAX);
  history->left = std::clamp<size_t>(call->in("versions").number<size_t>(1), 1, kVersions);
  const auto revision = std::min<uint64_t>(call->in("revision").number<uint64_t>(), INT64_MAX);
  TRY(call->document.check());
  if (!may_use_key(call->visitor, auth::Verb::Read, history->key)) return std::unexpected(denied("read this key"));
  call->out.field("writable",
                  may_use_key(call->visitor, auth::Verb::Write, history->key) && api::client_may_write(history->key));
  call->out.key("versions").open('[');
  write_versions(call, history, store::Revision(static_cast<int64_t>(revision)));
  return {};
}

Result<> count_keys(const CallPtr& call) {
  call->target = TRY(bytes_of(call->in("prefix")));
  TRY(call->document.check());
  if (!may_count(call->visitor, call->target)) return std::unexpected(denied("read all keys with this prefix"));
  count_prefix(call->context, call->visitor, call->target, [call](const Result<store::RangeResult>& counted) {
    if (!counted) return call->finish(std::unexpected(counted.error()));
    call->out.field("count", counted->count).field("counted_at", counted->revision.value);
    call->finish({});
  });
  return {};
}

}  // namespace witan::console
