#include "program/settings/cluster_file.h"

#include <algorithm>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <absl/time/time.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/digest.h"
#include "foundation/base/text.h"
#include "foundation/os/cluster_key.h"
#include "foundation/os/files/credential_text.h"
#include "foundation/os/files/private_file.h"
#include "foundation/os/input_file.h"
#include "foundation/wire/json.h"

namespace witan::config {
namespace {

constexpr std::string_view kClusterFields[] = {"name", "seeds", "members", "founders", "created",
                                               "id",   "keys",  "signer",  "checksum"};
constexpr os::CredentialFormat kClusterFormat{"witan-cluster 1", kClusterFields};
constexpr std::string_view kAdopted = "adopted";
constexpr size_t kMostMembers = 254;

std::vector<std::string> words_of_list(std::string_view text) {
  return absl::StrSplit(std::string(text), absl::ByAnyChar(", \t"), absl::SkipEmpty());
}

bool is_plain_name(std::string_view name, std::string_view punctuation) {
  constexpr size_t kLongestName = 253;  // as in DNS
  const auto is_allowed = [&](char c) { return absl::ascii_isalnum(c) || punctuation.contains(c); };
  return !name.empty() && name.size() <= kLongestName && std::ranges::all_of(name, is_allowed);
}

// Covers the fields that no operator edits. A changed digit of a key would otherwise look like another key.
std::string checksum_of_secrets(const os::CredentialText& text) {
  const auto digest = sha1(fmt::format("{} {} {} {} {}", text.get("id"), text.get("keys"), text.get("signer"),
                                       fmt::join(text.certificates, ""), fmt::join(text.keys, "")));
  return fmt::format("{:02x}", fmt::join(std::span(digest).first(8), ""));
}

Result<> read_founders(const os::CredentialText& text, ClusterFile& file) {
  file.named_founders = TRY(parse_member_names(text.get("founders")));
  if (text.get("members") == kAdopted) return {};
  file.founders =
      text.get("members").empty() ? file.named_founders.size() : whole_text_as<size_t>(text.get("members")).value_or(0);
  if (file.founders == 0 || file.founders > kMostMembers) return fail(Code::Invalid, "members must be from 1 to 254");
  if (file.keys.empty()) return fail(Code::Invalid, "a file without keys cannot found a cluster");
  if (file.named_founders.empty() || file.named_founders.size() == file.founders) return {};
  return fail(Code::Invalid, fmt::format("{} members found the cluster, but {} founders are named", file.founders,
                                         file.named_founders.size()));
}

Result<WallTime> parse_creation_time(const std::string& text) {
  absl::Time time = absl::UnixEpoch();
  const bool is_time = text.empty() || absl::ParseTime(absl::RFC3339_full, text, &time, nullptr);
  constexpr int64_t kLatestMs = int64_t{1} << 47;  // before the year 9999, so that the time can be written again
  if (is_time && time >= absl::UnixEpoch() && absl::ToUnixMillis(time) < kLatestMs) {
    return WallTime{absl::ToUnixMillis(time)};
  }
  return fail(Code::Invalid, "created must be a time such as 2027-01-31T12:00:00Z");
}

}  // namespace

std::vector<std::string> ClusterFile::trusted_certificates() const {
  std::vector<std::string> out;
  std::ranges::transform(authorities, std::back_inserter(out), &os::CertifiedKey::certificate);
  return out;
}

Result<std::vector<env::Address>> parse_seeds(std::string_view text) {
  std::vector<env::Address> seeds;
  for (std::string seed : words_of_list(text)) {
    if (std::ranges::count(seed, ':') > 1 && !seed.contains('[')) seed = fmt::format("[{}]", seed);
    const Result<env::Address> address =
        env::parse_address(seed.contains(':') && !seed.ends_with(']') ? seed : seed + ":2380");
    if (!address || address->is_wildcard() || address->port == 0 || !is_plain_name(address->host, "-_.:")) {
      return fail(Code::Invalid, "expected seeds such as witan.example.net or 10.0.0.1:2380,10.0.0.2:2380");
    }
    seeds.push_back(*address);
  }
  if (seeds.empty() || seeds.size() > kMostMembers) return fail(Code::Invalid, "expected 1 to 254 seeds");
  return seeds;
}

Result<std::set<std::string>> parse_member_names(std::string_view text) {
  std::set<std::string> names;
  for (const std::string& line : std::vector<std::string>(absl::StrSplit(std::string(text), '\n', absl::SkipEmpty()))) {
    for (const std::string& name : words_of_list(line.substr(0, line.find('#')))) {
      if (!is_plain_name(name, "-_.") || name == "-")
        return fail(Code::Invalid, "expected names of letters, digits and -_. with commas or line breaks between them");
      names.insert(name);
      if (names.size() > kMostMembers) return fail(Code::Invalid, "expected at most 254 names");
    }
  }
  return names;
}

Result<ClusterFile> parse_cluster_file(std::string_view bytes) {
  const os::CredentialText text = TRY(os::parse_credential_text(bytes, kClusterFormat));
  ClusterFile file{.name = text.get("name"),
                   .id = text.get("id"),
                   .keys = words_of_list(text.get("keys")),
                   .newest_signs = text.get("signer") == "new"};
  const size_t generations = text.keys.size();
  const bool is_whole =
      (generations == 1 || generations == 2) && text.certificates.size() == generations && is_plain_name(file.id, "");
  if (!is_whole || text.get("checksum") != checksum_of_secrets(text))
    return fail(Code::Invalid, "its keys are damaged: copy the file again");
  for (size_t i = 0; i < generations; ++i) {
    file.authorities.push_back({text.certificates[i], text.keys[i]});
    TRY(os::validity_of_authority(file.authorities.back()));
  }
  if (!file.keys.empty()) TRY(os::parse_cluster_keys(absl::StrJoin(file.keys, "\n")));
  file.seeds = TRY(parse_seeds(text.get("seeds")));
  file.created = TRY(parse_creation_time(text.get("created")));
  TRY(read_founders(text, file));
  return file;
}

Result<std::string> format_cluster_file(const ClusterFile& file) {
  const auto add_seed = [](std::string* out, const env::Address& seed) { *out += seed.text(); };
  os::CredentialText text{
      .fields = {{"name", file.name},
                 {"seeds", absl::StrJoin(file.seeds, ",", add_seed)},
                 {"members", file.founders == 0 ? std::string(kAdopted) : std::to_string(file.founders)},
                 {"founders", absl::StrJoin(file.named_founders, ",")},
                 {"created", file.created == WallTime() ? "" : wire::time_text(file.created)},
                 {"id", file.id},
                 {"keys", absl::StrJoin(file.keys, ",")},
                 {"signer", file.newest_signs ? "new" : ""}},
      .certificates = file.trusted_certificates()};
  for (const os::CertifiedKey& authority : file.authorities) text.keys.push_back(authority.key);
  text.fields["checksum"] = checksum_of_secrets(text);
  const std::string bytes = TRY(os::format_credential_text(text, kClusterFormat));
  TRY(parse_cluster_file(bytes));
  return "# This file gives all rights in its cluster. Only the members need it.\n" + bytes;
}

Result<ClusterFile> read_cluster_file(const std::string& path) {
  const Result<std::string> bytes = os::read_whole_file(path, 1);
  Result<ClusterFile> file = bytes ? parse_cluster_file(*bytes) : bytes.error();
  if (!file) return fail(Code::Invalid, fmt::format("cannot use the cluster file {}: {}", path, file.error().message));
  TRY(os::check_private(path, "the key file"));
  return file;
}

}  // namespace witan::config
