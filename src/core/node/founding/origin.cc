#include "core/node/founding/origin.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "core/node/membership.h"
#include "foundation/base/text.h"

namespace witan::node::founding {
namespace {

constexpr std::string_view kOriginMark = "witan-init";

uint64_t hash_of_directories(const std::vector<Founder>& founders) {
  std::string directories;
  for (const Founder& founder : founders) directories += founder.directory_uuid;
  return make_cluster_id({}, directories);
}

}  // namespace

std::string token_of(const Origin& origin, const std::vector<Founder>& founders) {
  return fmt::format("{} {} {} {:x}", kOriginMark, origin.file_id, origin.access_revision,
                     hash_of_directories(founders));
}

std::string adopted_token_of(std::string_view file_id, const std::vector<Founder>& founders) {
  return fmt::format("witan-adopted {} {:x}", file_id, hash_of_directories(founders));
}

std::optional<Origin> origin_of(std::string_view token) {
  const std::vector<std::string> words = absl::StrSplit(std::string(token), ' ');
  if (words.size() != 4 || words[0] != kOriginMark) return std::nullopt;
  return Origin{words[1], whole_text_as<uint32_t>(words[2]).value_or(0)};
}

}  // namespace witan::node::founding
