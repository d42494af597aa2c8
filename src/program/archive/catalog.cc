#include "program/archive/catalog.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <algorithm>
#include <array>
#include <cstddef>
#include "foundation/wire/json.h"

namespace witan::archive {

namespace {

constexpr std::array<std::string_view, 3> kSuffixes = {"full", "entries", "gap"};

}  // namespace

std::string text_of(const Point& point) {
  return fmt::format("revision {} ({})", point.revision, wire::exact_time_text(point.stamp));
}

std::string FileName::text() const {
  return fmt::format("{:016x}-{:012}-{:012}-{}-{}.{}", history, after, end.index, end.revision, end.stamp.ms,
                     kSuffixes.at(static_cast<size_t>(kind)));
}

std::optional<FileName> FileName::parse(std::string_view text) {
  constexpr int64_t kHighest = int64_t{1} << 62;  // as in a snapshot
  const std::vector<std::string> parts = absl::StrSplit(std::string(text), absl::ByAnyChar("-."));
  if (parts.size() != 6) return std::nullopt;
  FileName name;
  const auto* const suffix = std::ranges::find(kSuffixes, parts[5]);
  const bool has_numbers = absl::SimpleHexAtoi(parts[0], &name.history) && absl::SimpleAtoi(parts[1], &name.after) &&
                           absl::SimpleAtoi(parts[2], &name.end.index) &&
                           absl::SimpleAtoi(parts[3], &name.end.revision) &&
                           absl::SimpleAtoi(parts[4], &name.end.stamp.ms);
  if (!has_numbers || suffix == kSuffixes.end() || name.end.revision > kHighest) return std::nullopt;
  name.kind = static_cast<Kind>(suffix - kSuffixes.begin());
  const bool is_ordered = name.kind == Kind::Full ? name.after == name.end.index : name.after <= name.end.index;
  return is_ordered && name.text() == text ? std::optional(name) : std::nullopt;
}

Result<std::map<uint64_t, Files>> list_histories(const Folder& folder) {
  std::map<uint64_t, Files> histories;
  const std::vector<std::string> names = TRY(folder.disk.list(folder.path));
  for (const std::string& text : names) {
    if (const std::optional<FileName> name = FileName::parse(text)) histories[name->history].push_back(*name);
  }
  for (auto& [history, files] : histories) {
    std::ranges::sort(files, {}, [](const FileName& file) { return std::pair(file.after, file.end.index); });
  }
  return histories;
}

Result<uint64_t> size_of(const Folder& folder, const FileName& file) {
  const auto opened = TRY(folder.disk.open(folder.path_of(file.text()), env::OpenMode::Read));
  return opened->size();
}

const FileName& newest_of(const Files& files) {
  return *std::ranges::max_element(files, {}, [](const FileName& file) { return file.end.index; });
}

Files continuation_of(const Files& files, const FileName& full) {
  Files out;
  uint64_t reached = full.end.index;
  for (const FileName& file : files) {
    if (file.after > reached) break;
    if (file.kind != FileName::Kind::Entries || file.end.index <= reached) continue;
    out.push_back(file);
    reached = file.end.index;
  }
  return out;
}

std::vector<Window> windows_of(const Files& files) {
  std::vector<Window> windows;
  for (const FileName& file : files) {
    if (file.kind != FileName::Kind::Full || (!windows.empty() && file.end.index <= windows.back().last.index))
      continue;
    const Files rest = continuation_of(files, file);
    windows.push_back({file.end, rest.empty() ? file.end : rest.back().end});
  }
  return windows;
}

}  // namespace witan::archive
