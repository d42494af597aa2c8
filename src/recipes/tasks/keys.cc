#include "recipes/tasks/keys.h"

#include <charconv>

#include <fmt/format.h>

#include "recipes/tasks/records.h"

namespace witan::tasks {
namespace {

constexpr size_t kRandomDigits = 16;

bool strip(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

}  // namespace

std::optional<LeaseId> lease_of(std::string_view worker) {
  if (worker.find_first_not_of("0123456789abcdef") != kRandomDigits || worker[kRandomDigits] != '/') return {};
  const std::string digits(worker.substr(kRandomDigits + 1));
  LeaseId lease = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), lease, 16);
  if (lease == 0 || fmt::format("{:x}", lease) != digits) return {};
  return lease;
}

std::string Keys::join(std::string_view folder, std::string_view name) const {
  std::string key;
  key.reserve(queue_.size() + folder.size() + name.size());
  key.append(queue_).append(folder).append(name);
  return key;
}

Write Keys::deletion(std::string_view id, Revision modified, Revision seen) const {
  Write write;
  write.require(task(id), Condition::Kind::ModifiedAt, modified)
      .require(pin(id), Condition::Kind::NotModifiedAfter, seen);
  write.erase(task(id)).erase(data(id)).erase(result(id)).erase(pin(id));
  return write;
}

ParsedKey Keys::parse(std::string_view key) const {
  using enum ParsedKey::Kind;
  if (!strip(key, queue_)) return {};
  if (strip(key, paths::kTasks)) return is_name(key, kMaxId) ? ParsedKey{.kind = Task, .id = key} : ParsedKey{};
  if (strip(key, paths::kSchedules))
    return is_name(key, kMaxName) ? ParsedKey{.kind = Schedule, .id = key} : ParsedKey{};
  if (strip(key, paths::kWorkers)) return lease_of(key) ? ParsedKey{.kind = Worker, .worker = key} : ParsedKey{};
  if (!strip(key, paths::kAssigned)) return {};
  const size_t end = key.find('/', kRandomDigits + 1);
  if (end == std::string_view::npos) return {};
  const ParsedKey parsed{.kind = Assignment, .id = key.substr(end + 1), .worker = key.substr(0, end)};
  return lease_of(parsed.worker) && is_name(parsed.id, kMaxId) ? parsed : ParsedKey{};
}

}  // namespace witan::tasks
