#include "api/agent/last_answers.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/coding.h"
#include "foundation/base/digest.h"

namespace witan::agent {

std::string token_suffix(std::string_view token) {
  return token.empty() ? "" : fmt::format("#{:02x}", fmt::join(sha1(token), ""));
}

LastAnswers::LastAnswers(const Directory& directory, const Logger& log)
    : file_(directory, "agent-answers", [this] { return contents(); }, log) {
  const Result<Records> records = file_.read();
  if (!records) {
    log.warn("{}; the agent starts without last known answers", records.error().message);
    return;
  }
  for (size_t i = 0; i + 1 < records->size(); i += 2) {
    const auto& [key, head] = (*records)[i];
    ByteReader in(head);
    LastAnswer answer{
        .status = in.fixed32(), .index = static_cast<int64_t>(in.fixed64()), .body = (*records)[i + 1].second};
    constexpr uint64_t kLatestMs = uint64_t{1} << 42;  // in the year 2109, so that an age fits into a Duration
    answer.confirmed.ms = static_cast<int64_t>(std::min(in.fixed64(), kLatestMs));
    answer.content_type = in.rest();
    if (const std::string& rights = (*records)[i + 1].first; rights.size() >= sizeof(uint64_t)) {
      answer.rights = {rights.substr(sizeof(uint64_t)), static_cast<int64_t>(get_fixed64(rights.data()))};
    }
    const bool fits_http =
        (answer.status == 200 || answer.status == 404) && std::ranges::all_of(answer.content_type, absl::ascii_isprint);
    if (in.ok() && fits_http && !by_key_.contains(key)) add(key, std::move(answer), Worth::Full);
  }
}

// The body is a record of its own, so that the loop need not copy it.
Records LastAnswers::contents() const {
  Records records;
  records.reserve(2 * by_use_.size());
  for (const auto& [key, answer] : by_use_) {
    std::string head;
    put_fixed32(head, answer.status);
    put_fixed64(head, static_cast<uint64_t>(answer.index));
    put_fixed64(head, static_cast<uint64_t>(answer.confirmed.ms));
    records.emplace_back(key, Blob(head + answer.content_type));
    std::string rights;
    put_fixed64(rights, static_cast<uint64_t>(answer.rights.expires_at_ms));
    records.emplace_back(rights + answer.rights.digest, answer.body);
  }
  return records;
}

const LastAnswer* LastAnswers::find(std::string_view key) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return nullptr;
  by_use_.splice(by_use_.end(), by_use_, found->second);
  return &found->second->second;
}

// A new index or time alone is saved with the next other change.
void LastAnswers::put(const std::string& key, LastAnswer answer, Worth worth) {
  const auto known = by_key_.find(key);
  const bool is_known = known != by_key_.end();
  const LastAnswer* const before = is_known ? &known->second->second : nullptr;
  if (!is_known || before->body.view() != answer.body.view() || before->rights != answer.rights) file_.changed();
  if (is_known) erase(known->second);
  add(key, std::move(answer), worth);
}

void LastAnswers::drop(std::string_view key) {
  const auto known = by_key_.find(key);
  if (known == by_key_.end()) return;
  erase(known->second);
  save_now();
}

void LastAnswers::drop_of_token(std::string_view token, bool with_dns, const std::optional<ReadRights>& valid) {
  const std::string suffix = token_suffix(token);
  const auto belongs = [&](const std::string& key) {
    if (!key.starts_with('/')) return with_dns;
    return suffix.empty() ? !key.contains('#') : key.ends_with(suffix);
  };
  const size_t before = size();
  for (auto next = by_use_.begin(); next != by_use_.end();) {
    const auto entry = next++;
    if (belongs(entry->first) && entry->second.rights != valid) erase(entry);
  }
  if (size() != before) save_now();
}

// A refused answer must not return with a restart, and the usual save of a large file waits for a minute.
void LastAnswers::save_now() {
  file_.changed();
  file_.flush([](const Result<>&) {});
}

void LastAnswers::add(const std::string& key, LastAnswer answer, Worth worth) {
  const size_t bytes = key.size() + answer.body.size();
  if (bytes > kMaxBytesOfOne) return;
  while (by_use_.size() >= kMaxAnswers || bytes_ + bytes > kMaxBytes) erase(by_use_.begin());
  const auto entry = by_use_.emplace(worth == Worth::Full ? by_use_.end() : by_use_.begin(), key, std::move(answer));
  by_key_.emplace(entry->first, entry);
  bytes_ += bytes;
}

void LastAnswers::erase(Entries::iterator entry) {
  bytes_ -= entry->first.size() + entry->second.body.size();
  by_key_.erase(entry->first);
  by_use_.erase(entry);
}

}  // namespace witan::agent
