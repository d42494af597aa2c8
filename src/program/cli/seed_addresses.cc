#include "program/cli/seed_addresses.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "program/cli/status.h"

namespace witan::cli {
namespace {

using SeedHosts = std::set<std::string>;

constexpr std::string_view kSeedRecord = "# `witan cluster context` has last seen these seeds: ";

// An address without its host.
struct AddressForm {
  bool has_https = false;
  uint16_t port = 0;

  friend auto operator<=>(const AddressForm&, const AddressForm&) = default;
};

struct AddressField {
  const char* name;
  AddressForm usual;
};
constexpr AddressField kAddressFields[] = {
    {"endpoints", {true, 2379}}, {"zookeeper", {false, 2181}}, {"consul", {true, 8500}}};

std::vector<std::string> items_of_field(const std::string& text) {
  return absl::StrSplit(text, absl::ByAnyChar(", \t"), absl::SkipEmpty());
}

std::string field_for(const SeedHosts& hosts, AddressForm form) {
  std::set<std::string> urls;
  for (const std::string& host : hosts)
    urls.insert((form.has_https ? "https://" : "") + env::Address{host, form.port}.text());
  return absl::StrJoin(urls, ",");
}

// Returns no host if the former seeds are unknown.
SeedHosts former_seeds(const os::CredentialText& context, const SeedHosts& present) {
  for (const std::string& comment : context.comments) {
    if (comment.starts_with(kSeedRecord)) return absl::StrSplit(comment.substr(kSeedRecord.size()), ',');
  }
  // 0.4.0 wrote no record. Its context counts as unedited if all fields look generated, and one seed has remained.
  SeedHosts hosts;
  for (const std::string& url : items_of_field(context.get("endpoints"))) {
    hosts.insert(parse_client_url(url).value_or(env::Address()).host);
  }
  const bool looks_generated = std::ranges::all_of(kAddressFields, [&](const AddressField& field) {
    return context.get(field.name) == field_for(hosts, field.usual);
  });
  return looks_generated && std::ranges::find_first_of(hosts, present) != hosts.end() ? hosts : SeedHosts();
}

struct SeedChange {
  SeedHosts former;
  SeedHosts present;

  // Returns the new value of a field, or nothing if the field does not follow the seeds.
  std::optional<std::string> apply(const std::string& value) const {
    std::vector<std::string> kept;
    std::set<AddressForm> forms;  // of the former seeds
    SeedHosts unseen = former;
    SeedHosts missing = present;
    for (const std::string& url : items_of_field(value)) {
      const env::Address address = parse_client_url(url).value_or(env::Address());
      if (former.contains(address.host)) forms.insert({url.starts_with("https://"), address.port});
      if (!former.contains(address.host) || present.contains(address.host)) kept.push_back(url);
      unseen.erase(address.host);
      missing.erase(address.host);
    }
    if (missing.empty() && kept == items_of_field(value)) return value;
    if (!unseen.empty() || forms.size() != 1) return std::nullopt;
    if (!missing.empty()) kept.push_back(field_for(missing, *forms.begin()));
    return absl::StrJoin(kept, ",");
  }
};

}  // namespace

// Applies the difference between the recorded and the present seeds to each field. A new context gets its fields first,
// so that it shows no difference. The record is replaced even if a field stays, so that each change is reported once.
std::vector<std::string> follow_seeds(os::CredentialText& context, const std::vector<env::Address>& seeds) {
  SeedChange change;
  for (const env::Address& seed : seeds) change.present.insert(seed.host);
  if (context.fields.empty()) {
    for (const AddressField& field : kAddressFields)
      context.fields[field.name] = field_for(change.present, field.usual);
  }
  change.former = former_seeds(context, change.present);
  std::erase_if(context.comments, [](const std::string& comment) { return comment.starts_with(kSeedRecord); });
  context.comments.push_back(std::string(kSeedRecord) + absl::StrJoin(change.present, ","));

  std::vector<std::string> notes;
  for (const AddressField& field : kAddressFields) {
    const std::string old = context.get(field.name);
    if (old.empty() || change.former == change.present) continue;
    const std::optional<std::string> fresh = change.apply(old);
    if (!fresh) {
      notes.push_back(fmt::format(R"(kept {} = "{}", which differs from the seeds; if that is outdated, edit the file )"
                                  "that `witan context show` names",
                                  field.name, old));
    } else if (*fresh != old) {
      notes.push_back(fmt::format(R"(changed {} from "{}" to "{}")", field.name, old, *fresh));
      context.fields[field.name] = *fresh;
    }
  }
  SeedHosts dropped = change.former;
  std::erase_if(dropped, [&change](const std::string& host) { return change.present.contains(host); });
  if (!dropped.empty()) {
    notes.push_back(
        fmt::format("other contexts may still name the former seeds, which the members' certificates will lack: start "
                    "the members with --cert-hosts {}",
                    absl::StrJoin(dropped, ",")));
  }
  return notes;
}

}  // namespace witan::cli
