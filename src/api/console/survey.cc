#include "api/console/survey.h"

#include <algorithm>
#include <charconv>

#include "api/console/walk.h"
#include "core/serving/member_keys.h"
#include "foundation/env/activity.h"
#include "services/discovery/rows.h"
#include "services/registry/records.h"

namespace witan::console {
namespace {

// Surveys take at most a fiftieth of the time of one core, so that an open page does not slow down the clients.
constexpr int kPausesPerSurvey = 50;
constexpr Duration kLongestPause = seconds(60);
constexpr size_t kMaxPrefixes = 4096;

// ZooKeeper appends ten digits to a sequential znode.
bool is_sequential(std::string_view name) {
  constexpr size_t kDigits = 10;
  return name.size() >= kDigits &&
         name.find_first_not_of("0123456789", name.size() - kDigits) == std::string_view::npos;
}

}  // namespace

void Survey::add(const store::KeyVersion& key) {
  add_size(key);
  const std::string_view name = key.key;
  if (key.version->lease != store::LeaseId(0)) add_leased(key);
  if (!name.starts_with(registry::kRoot)) return add_marker(name);
  if (name.starts_with(api::kAttributes) && !discovery::decode_attributes(key.version->value).session.empty()) {
    join(name.substr(api::kAttributes.size()), Form::Entry, key);
  }
}

bool Survey::has_room(size_t entries) {
  incomplete = incomplete || entries >= kMaxEntries;
  return entries < kMaxEntries;
}

void Survey::add_size(const store::KeyVersion& key) {
  const std::string_view prefix = env::prefix_of(key.key);
  if (last_prefix_ == nullptr || last_prefix_->first != prefix) {
    if (prefixes.size() >= kMaxPrefixes) {
      std::vector<size_t> sizes;
      sizes.reserve(prefixes.size());
      for (const auto& [name, size] : prefixes) sizes.push_back(size.bytes);
      const auto middle = sizes.begin() + kMaxPrefixes / 2;
      std::ranges::nth_element(sizes, middle);
      std::erase_if(prefixes, [&](const auto& one) { return one.second.bytes <= *middle; });
    }
    last_prefix_ = &*prefixes.try_emplace(prefixes.end(), std::string(prefix));
  }
  ++last_prefix_->second.keys;
  last_prefix_->second.bytes += key.key.size() + key.version->value.size();
}

void Survey::add_marker(std::string_view key) {
  constexpr std::string_view kState = "/state/";
  constexpr std::string_view kDefinition = "/view/definition";
  const auto note = [&](auto& names, size_t size) {
    if (!names.contains(key.substr(0, size)) && has_room(names.size())) names.emplace(key.substr(0, size));
  };
  if (key.ends_with(kDefinition)) note(placements, key.size() - kDefinition.size());
  for (size_t at = key.find(kState); at != std::string_view::npos; at = key.find(kState, at + 1)) {
    const std::string_view rest = key.substr(at + kState.size());
    if (rest.starts_with("tasks/") || rest.starts_with("workers/") || rest.starts_with("schedules/")) {
      return note(queues, at);
    }
    if (rest == "history" || rest == "offer" || rest.starts_with("reports/")) return note(configurations, at);
  }
}

Survey::Line* Survey::line_of(std::string_view name, Form form) {
  std::pair id(std::string(name), form);
  return lines.contains(id) || has_room(lines.size()) ? &lines[std::move(id)] : nullptr;
}

void Survey::join(std::string_view name, Form form, const store::KeyVersion& key, uint64_t limit) {
  Line* const line = line_of(name, form);
  if (line == nullptr) return;
  line->keys.push_back(key);
  line->limit = limit;
}

void Survey::add_leased(const store::KeyVersion& key) {
  const int64_t id = key.version->lease.value;
  if (leases.contains(id) || has_room(leases.size())) {
    if (Owned& owned = leases[id]; owned.keys++ == 0) owned.first = key.key;
  }
  const std::string_view name = key.key;
  const size_t slash = name.rfind('/');
  if (name.starts_with(registry::kRoot) || slash == std::string_view::npos) return;
  if (const size_t group = name.find(".~v1/"); group != std::string_view::npos) {
    Line* const line =
        name.substr(group).starts_with(".~v1/id/") ? line_of(name.substr(0, group), Form::Leases) : nullptr;
    if (line != nullptr) line->ids.push_back(key);
    return;
  }
  // These keys of queues, placements and configurations end with a lease, too.
  if (name.contains("/state/workers/") || name.contains("/state/assigned/") || name.contains("/view/live/") ||
      name.contains("/state/reports/") || name.substr(0, slash).ends_with("/versions")) {
    return;
  }
  const std::string_view folder = name.substr(0, slash);
  const std::string_view last = name.substr(slash + 1);
  const std::string lease = lease_text(key.version->lease);
  if (last == lease) return join(folder, Form::Leases, key);
  if (last.starts_with(lease + '-') && add_to_family(folder, key)) return;
  // kazoo begins its names with 32 random digits, the last of which may look like a sequence number.
  constexpr size_t kRandomDigits = 32;
  const bool is_of_kazoo = std::min(last.find_first_not_of("0123456789abcdef"), last.size()) >= kRandomDigits;
  if (is_sequential(last.substr(is_of_kazoo ? kRandomDigits : 0))) return join(folder, Form::Sequence, key);
  if (is_of_kazoo) join(folder, Form::Party, key);
}

// docs/internals/formats/synchronization.md
bool Survey::add_to_family(std::string_view folder, const store::KeyVersion& key) {
  constexpr std::pair<std::string_view, Form> kFamilies[] = {{"/shared-mutex.v1/", Form::SharedLock},
                                                             {"/semaphore.v1.", Form::Semaphore},
                                                             {"/double-barrier.v1.", Form::DoubleBarrier},
                                                             {"/barrier.v1", Form::Barrier}};
  for (const auto& [family, form] : kFamilies) {
    const size_t at = folder.rfind(family);
    if (at == std::string_view::npos) continue;
    uint64_t limit = 0;
    std::from_chars(folder.data() + at + family.size(), folder.data() + folder.size(), limit);
    join(folder.substr(0, at), form, key, limit);
    return true;
  }
  return false;
}

void Surveyor::get(Context& context, Done done) {
  if (last_ != nullptr && context.loop.now() < last_->due) return done(last_);
  waiting_.push_back(std::move(done));
  if (next_ != nullptr) return;
  next_ = std::make_unique<Survey>();
  next_->begun = context.loop.now();
  next_->revision = context.client.revision();
  const auto visit = [this](const store::KeyVersion& key, std::string& /*from*/) {
    next_->add(key);
    return true;
  };
  const auto walked = [this, &context](const Result<std::optional<std::string>>& rest) {
    finish(context, rest ? Result<>() : std::unexpected(rest.error()));
  };
  walk(context,
       {.subject = std::string(auth::kMemberSubject),
        .rights = std::make_shared<const auth::Rights>(auth::Rights::root())},
       {store::KeyRange::all(), kLargeSlice, visit, walked, false});
}

void Surveyor::finish(Context& context, const Result<>& result) {
  const Instant now = context.loop.now();
  const Duration pause = std::min(kPausesPerSurvey * (now - next_->begun), kLongestPause);
  next_->due = now + pause;
  last_ = std::move(next_);
  if (!result) last_.reset();
  forget_.start(pause, [this] { last_.reset(); });
  for (Done& done : std::exchange(waiting_, {})) {
    done(result ? Result<SurveyPtr>(last_) : std::unexpected(result.error()));
  }
}

}  // namespace witan::console
