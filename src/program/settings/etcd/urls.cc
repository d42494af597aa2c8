#include "program/settings/etcd/urls.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

namespace witan::config {
namespace {

constexpr size_t kMaxUrls = 1000;

Parsed<std::vector<std::string>> items_of_list(std::string_view text) {
  if (std::ranges::count(text, ',') >= std::ptrdiff_t{kMaxUrls})
    return std::unexpected("the list has more than 1000 URLs");
  std::vector<std::string> items = absl::StrSplit(std::string(text), ',', absl::SkipWhitespace());
  for (std::string& item : items) item = std::string(trimmed(item));
  if (items.empty()) return std::unexpected("expected a URL, such as http://127.0.0.1:2379");
  return items;
}

Parsed<EtcdUrl> parse_etcd_url(const std::string& text) {
  const size_t mark = text.find("://");
  const std::string scheme = text.substr(0, mark);
  std::string rest = mark == std::string::npos ? "" : text.substr(mark + 3);
  const bool is_unix = scheme == "unix" || scheme == "unixs";
  if (rest.empty() || rest.contains('\0') || (!is_unix && scheme != "http" && scheme != "https")) {
    return std::unexpected(fmt::format("'{}' is no URL that begins with http://, https://, unix:// or unixs://", text));
  }
  EtcdUrl url{.text = text, .has_tls = scheme.ends_with('s')};
  if (is_unix) {
    url.address.host = rest.contains('/') ? rest : "./" + rest;
    return url;
  }
  if (rest.starts_with(':')) rest.insert(0, "0.0.0.0");
  Result<env::Address> address = env::parse_address(rest);
  if (!address) return std::unexpected(std::move(address.error().message));
  url.address = std::move(*address);
  return url;
}

// etcd lets a single member announce 0.0.0.0, which means the own machine.
Parsed<std::string> announced_peer_address(const std::string& text) {
  env::Address address = TRY(parse_etcd_url(text.contains("://") ? text : "http://" + text)).address;
  if (address.host.contains('/')) return std::unexpected("members cannot use Unix sockets among each other");
  if (address.is_wildcard()) address.host = "localhost";
  return address.text();
}

}  // namespace

Parsed<std::vector<EtcdUrl>> parse_etcd_urls(std::string_view text) {
  const std::vector<std::string> items = TRY(items_of_list(text));
  std::vector<EtcdUrl> urls;
  for (const std::string& item : items) {
    if (std::ranges::count(urls, item, &EtcdUrl::text) == 0) urls.push_back(TRY(parse_etcd_url(item)));
  }
  return urls;
}

Parsed<std::string> peer_address_of(std::string_view urls) {
  const std::vector<std::string> items = TRY(items_of_list(urls));
  std::set<std::string> addresses;
  for (const std::string& item : items) addresses.insert(TRY(announced_peer_address(item)));
  return *addresses.begin();
}

Parsed<std::string> initial_cluster_of(std::string_view entries) {
  const std::vector<std::string> items = TRY(items_of_list(entries));
  std::map<std::string, std::set<std::string>> members;
  for (const std::string& item : items) {
    const size_t equals = item.find('=');
    if (equals == std::string::npos) return std::unexpected(fmt::format("'{}' is not of the form name=URL", item));
    std::string address = TRY(announced_peer_address(item.substr(equals + 1)));
    members[item.substr(0, equals)].insert(std::move(address));
  }
  return absl::StrJoin(members, ",", [](std::string* out, const auto& member) {
    out->append(member.first).append("=").append(*member.second.begin());
  });
}

}  // namespace witan::config
