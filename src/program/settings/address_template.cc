#include "program/settings/address_template.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <re2/re2.h>

#include "foundation/base/check.h"
#include "foundation/base/result.h"

namespace witan::config {
namespace {

using os::InterfaceAddress;
using TemplateWords = std::vector<std::string>;  // a function and its arguments

constexpr size_t kMaxTemplate = 4096;

// ---- Properties of an address

// The special-purpose networks of RFC 6890, which go-sockaddr calls private.
constexpr std::string_view kSpecialNetworks =
    "0.0.0.0/8|10.0.0.0/8|100.64.0.0/10|127.0.0.0/8|169.254.0.0/16|172.16.0.0/12|192.0.0.0/24|192.0.2.0/24|"
    "192.88.99.0/24|192.168.0.0/16|198.18.0.0/15|198.51.100.0/24|203.0.113.0/24|240.0.0.0/4|::/127|64:ff9b::/96|"
    "100::/64|2001::/23|2001:db8::/32|2002::/16|fc00::/7|fe80::/10";
constexpr std::pair<std::string_view, std::string_view> kNetworksOfRfcs[] = {
    {"1918", "10.0.0.0/8|172.16.0.0/12|192.168.0.0/16"},
    {"3927", "169.254.0.0/16"},
    {"4193", "fc00::/7"},
    {"6598", "100.64.0.0/10"},
    {"6890", kSpecialNetworks},
};

// Compares the leading bits of `address` with `network`, which is "address/bits" or one address. Returns nothing if
// `network` is malformed.
std::optional<bool> is_in_network(const std::string& address, const std::string& network) {
  const size_t slash = network.find('/');
  const std::string base = os::ip_address_bytes(network.substr(0, slash));
  size_t bits = 8 * base.size();
  if (slash != std::string::npos && !absl::SimpleAtoi(network.substr(slash + 1), &bits)) return std::nullopt;
  if (base.empty() || bits > 8 * base.size()) return std::nullopt;
  const std::string bytes = os::ip_address_bytes(address);
  if (bytes.size() != base.size()) return false;  // IPv4 against IPv6
  for (size_t i = 0; i < bits; ++i) {
    if (((bytes[i / 8] ^ base[i / 8]) & (0x80 >> (i % 8))) != 0) return false;
  }
  return true;
}

TemplateWords split_template_list(std::string_view text, char separator) {
  return absl::StrSplit(std::string(text), separator);
}

bool is_in_networks(const InterfaceAddress& one, std::string_view networks) {
  return std::ranges::any_of(split_template_list(networks, '|'),
                             [&](const std::string& network) { return is_in_network(one.address, network) == true; });
}

bool is_special_address(const InterfaceAddress& one) { return is_in_networks(one, kSpecialNetworks); }
bool is_link_local(const InterfaceAddress& one) { return is_in_networks(one, "169.254.0.0/16|fe80::/10"); }
// True if a router may forward packets of the address: the address is not link-local, loopback or unspecified.
bool is_forwardable(const InterfaceAddress& one) {
  return !is_link_local(one) && !is_in_networks(one, "0.0.0.0/8|127.0.0.0/8|::/127");
}
bool has_interface_flag(const InterfaceAddress& one, std::string_view flag) {
  return std::ranges::find(one.flags, flag) != one.flags.end();
}
bool is_usable(const InterfaceAddress& one) { return has_interface_flag(one, "up") && is_forwardable(one); }
bool is_ipv6(const InterfaceAddress& one) { return one.address.contains(':'); }

// ---- include and exclude

// As in go-sockaddr, an address matches if its interface has all the named flags, or if it has one of the named
// properties. "forwardable|up" therefore includes the loopback addresses.
Parsed<bool> matches_flags(const InterfaceAddress& one, const TemplateWords& flags) {
  std::optional<bool> has_all;  // empty if `flags` has only properties
  bool has_property = false;
  for (const std::string& flag : flags) {
    if (flag == "forwardable" || flag == "global unicast") {
      has_property |= is_forwardable(one);
    } else if (flag == "link-local unicast") {
      has_property |= is_link_local(one);
    } else if (flag == "down") {
      has_property |= !has_interface_flag(one, "up");
    } else if (flag == "up" || flag == "broadcast" || flag == "loopback" || flag == "point-to-point" ||
               flag == "multicast") {
      has_all = has_all.value_or(true) && has_interface_flag(one, flag);
    } else {
      return std::unexpected(fmt::format("the flag '{}' is not supported", flag));
    }
  }
  return has_property || has_all.value_or(false);
}

// `value` is one alternative: `include "rfc" "1918|6598"` has the selector rfc and two alternatives.
Parsed<bool> matches_selector(const InterfaceAddress& one, const std::string& selector, const std::string& value) {
  if (selector == "size") return value == std::to_string(one.prefix);
  if (selector == "type") {
    if (value == "ip" || value == "ipv4" || value == "ipv6") return value == "ip" || is_ipv6(one) == (value == "ipv6");
    return std::unexpected(fmt::format("the type '{}' is not supported; use IPv4, IPv6 or IP", value));
  }
  if (selector == "network") {
    if (const std::optional<bool> is_in = is_in_network(one.address, value)) return *is_in;
    return std::unexpected(fmt::format("'{}' is not a network such as 10.0.0.0/8", value));
  }
  if (selector == "rfc" || selector == "rfcs") {
    for (const auto& [number, networks] : kNetworksOfRfcs) {
      if (number == value) return is_in_networks(one, networks);
    }
    return std::unexpected(fmt::format("RFC '{}' is not supported; use \"network\"", value));
  }
  return std::unexpected(fmt::format(
      "the selector '{}' is not supported; use name, address, network, size, type, flags or rfc", selector));
}

Parsed<bool> matches_list(const InterfaceAddress& one, const std::string& selector, const TemplateWords& values) {
  if (selector == "flag" || selector == "flags") return matches_flags(one, values);
  bool matches = false;
  for (const std::string& value : values) matches |= TRY(matches_selector(one, selector, value));
  return matches;
}

// `step` is {"include" or "exclude", SELECTOR, VALUE}. VALUE is a regular expression for the selectors name and
// address, and otherwise a list with '|' between its items.
Parsed<Interfaces> filter_interfaces(Interfaces all, const TemplateWords& step) {
  CHECK(step.size() == 3);
  const bool include = step[0] == "include";
  const std::string selector = absl::AsciiStrToLower(step[1]);
  if (selector == "name" || selector == "address") {
    const RE2 pattern(step[2], RE2::Quiet);
    if (!pattern.ok()) return std::unexpected(fmt::format("'{}' is not a regular expression", step[2]));
    std::erase_if(all, [&](const InterfaceAddress& one) {
      return RE2::PartialMatch(selector == "name" ? one.name : one.address, pattern) != include;
    });
    return all;
  }
  const TemplateWords values = split_template_list(absl::AsciiStrToLower(step[2]), '|');
  Interfaces out;
  for (InterfaceAddress& one : all) {
    if (TRY(matches_list(one, selector, values)) == include) out.push_back(std::move(one));
  }
  return out;
}

// ---- The other steps

// Returns a string whose byte order is the ascending `order`. IPv4 precedes IPv6, and "0" puts a match first.
Parsed<std::string> sort_key_of(const InterfaceAddress& one, std::string_view order) {
  if (order == "name") return one.name;
  if (order == "address") return (is_ipv6(one) ? '6' : '4') + os::ip_address_bytes(one.address);
  if (order == "default") return one.has_default_route ? "0" : "1";
  if (order == "private") return is_special_address(one) ? "0" : "1";
  if (order == "type") return is_ipv6(one) ? "6" : "4";
  if (order == "size") return fmt::format("{}{:03}", is_ipv6(one) ? 6 : 4, one.prefix);  // the largest network first
  return std::unexpected(
      fmt::format("the order '{}' is not supported; use name, address, default, private, size or type", order));
}

// `orders` is a list such as "default,-size", in which '-' means descending. One stable sort runs for each order, from
// the last to the first, so that the first order decides and later orders break ties.
Parsed<Interfaces> sort_interfaces(Interfaces all, const std::string& orders) {
  TemplateWords list = split_template_list(absl::AsciiStrToLower(orders), ',');
  std::ranges::reverse(list);
  for (const std::string& word : list) {
    std::string_view order = trimmed(word);
    // A multimap keeps equal keys in the order of insertion. Reversing before and after keeps a descending sort stable.
    const bool descending = order.starts_with('-');
    if (descending || order.starts_with('+')) order.remove_prefix(1);
    if (descending) std::ranges::reverse(all);
    std::multimap<std::string, InterfaceAddress> sorted;
    for (const InterfaceAddress& one : all) sorted.emplace(TRY(sort_key_of(one, order)), one);
    std::ranges::transform(sorted, all.begin(), [](const auto& entry) { return entry.second; });
    if (descending) std::ranges::reverse(all);
  }
  return all;
}

Parsed<Interfaces> apply_template_step(Interfaces all, const TemplateWords& step) {
  if ((step[0] == "include" || step[0] == "exclude") && step.size() == 3)
    return filter_interfaces(std::move(all), step);
  if (step[0] == "sort" && step.size() == 2) return sort_interfaces(std::move(all), step[1]);
  const bool cuts_list = (step[0] == "limit" || step[0] == "offset") && step.size() == 2;
  if (size_t count = 0; cuts_list && absl::SimpleAtoi(step[1], &count)) {
    const auto middle = all.begin() + static_cast<ptrdiff_t>(std::min(count, all.size()));
    return step[0] == "limit" ? Interfaces(all.begin(), middle) : Interfaces(middle, all.end());
  }
  return std::unexpected(fmt::format(
      R"(the step '{}' is not supported in this form; use include or exclude "SELECTOR" "VALUE", sort "ORDER", )"
      R"(limit N or offset N, and at the end attr "address" or join "address" " ")",
      step[0]));
}

// ---- Pipelines

// Splits the text between the braces. The result has at least one step, and each step has at least one word.
//
//   pipeline = step { "|" step }
//   step     = word { word }
//   word     = bare | "quoted, where \ escapes the next character" | `quoted, without escapes`
Parsed<std::vector<TemplateWords>> split_pipeline(std::string_view text) {
  std::vector<TemplateWords> steps(1);
  for (text = trimmed(text); !text.empty(); text = trimmed(text)) {
    const char first = text.front();
    size_t end = 1;
    if (first == '|') {
      steps.emplace_back();
    } else if (first == '"' || first == '`') {
      std::string& word = steps.back().emplace_back();
      for (; end < text.size() && text[end] != first; ++end) {
        if (first == '"' && text[end] == '\\' && end + 1 < text.size()) ++end;
        word += text[end];
      }
      if (end == text.size()) return std::unexpected("a quote has no end");
      ++end;
    } else {
      end = std::min(text.find_first_of(" \t\n|\""), text.size());
      steps.back().emplace_back(text.substr(0, end));
    }
    text.remove_prefix(end);
  }
  if (std::ranges::any_of(steps, &TemplateWords::empty)) return std::unexpected("a function is missing");
  return steps;
}

// Replaces a shorthand by its pipeline: GetPrivateIP means `GetPrivateInterfaces | attr "address"`. The plural forms,
// such as GetPrivateIPs, print all addresses.
void expand_abbreviation(std::vector<TemplateWords>& steps) {
  const TemplateWords first = steps[0];
  if (steps.size() > 1) return;
  const TemplateWords last =
      first[0].ends_with('s') ? TemplateWords{"join", "address", " "} : TemplateWords{"attr", "address"};
  if (first.size() == 1 && (first[0] == "GetPrivateIP" || first[0] == "GetPrivateIPs")) {
    steps = {{"GetPrivateInterfaces"}, last};
  } else if (first.size() == 1 && (first[0] == "GetPublicIP" || first[0] == "GetPublicIPs")) {
    steps = {{"GetPublicInterfaces"}, last};
  } else if (first.size() == 2 && (first[0] == "GetInterfaceIP" || first[0] == "GetInterfaceIPs")) {
    steps = {{"GetAllInterfaces"}, {"include", "name", first[1]}, {"sort", "type,size"}, last};
    if (first[0] == "GetInterfaceIP") steps.insert(steps.begin() + 1, {"include", "flags", "forwardable"});
  }
}

Parsed<Interfaces> run_template_source(const TemplateWords& source, Interfaces all) {
  const std::string name = source.size() == 1 ? source[0] : "";
  if (name == "GetAllInterfaces") return all;
  if (name == "GetDefaultInterfaces") {
    std::erase_if(all, [](const InterfaceAddress& one) { return !one.has_default_route; });
    return all;
  }
  if (name == "GetPrivateInterfaces" || name == "GetPublicInterfaces") {
    const bool special = name == "GetPrivateInterfaces";
    std::erase_if(all,
                  [&](const InterfaceAddress& one) { return !is_usable(one) || is_special_address(one) != special; });
    return sort_interfaces(std::move(all), "default,type,size");
  }
  return std::unexpected(fmt::format(
      "'{}' is not supported in this form; use GetPrivateIP, GetPublicIP or GetInterfaceIP \"NAME\" alone, or start a "
      "pipeline with GetAllInterfaces, GetDefaultInterfaces, GetPrivateInterfaces or GetPublicInterfaces",
      source[0]));
}

Parsed<std::string> run_pipeline(std::string_view text, const Interfaces& interfaces) {
  std::vector<TemplateWords> steps = TRY(split_pipeline(text));
  expand_abbreviation(steps);
  Interfaces chosen = TRY(run_template_source(steps[0], interfaces));
  for (size_t i = 1; i + 1 < steps.size(); ++i) chosen = TRY(apply_template_step(std::move(chosen), steps[i]));
  const TemplateWords& last = steps.back();
  const bool joins = last[0] == "join" && last.size() == 3;
  const bool takes_first = last[0] == "attr" && last.size() == 2;
  const bool prints_address = (joins || takes_first) && last[1] == "address";
  if (!prints_address) {
    return std::unexpected(R"(a pipeline must end with attr "address" or join "address" " ")");
  }
  if (chosen.empty()) return "";
  std::string out = chosen[0].address;
  for (size_t i = 1; joins && i < chosen.size(); ++i) out.append(last[2]).append(chosen[i].address);
  return out;
}

// Go's trim markers, as in "{{- ... -}}", remove the white space on their side. White space between two addresses
// stays, because released versions accept such a list.
constexpr std::string_view kWhiteSpace = " \t\r\n";

std::string_view trimmed_before_template(std::string_view text) {
  const std::string_view rest = text.substr(0, text.find_last_not_of(kWhiteSpace) + 1);
  const bool ends_with_address =
      !rest.empty() && (absl::ascii_isalnum(rest.back()) || rest.ends_with(']') || rest.ends_with("::"));
  return ends_with_address ? text : rest;
}

std::string_view trimmed_after_template(std::string_view text) {
  const std::string_view rest = text.substr(std::min(text.find_first_not_of(kWhiteSpace), text.size()));
  const bool starts_with_address = !rest.empty() && (!rest.starts_with(':') || rest.starts_with("::"));
  return starts_with_address ? text : rest;
}

}  // namespace

Parsed<std::string> expand_addresses(std::string_view text, const Interfaces& interfaces) {
  std::string out;
  for (size_t begin = 0; (begin = text.find("{{")) != std::string_view::npos;) {
    if (text.size() > kMaxTemplate)
      return std::unexpected(fmt::format("a template has at most {} bytes", kMaxTemplate));
    const size_t end = text.find("}}", begin + 2);
    if (end == std::string_view::npos) return std::unexpected("'}}' is missing");
    out += text.substr(0, begin);
    std::string_view pipeline = text.substr(begin + 2, end - begin - 2);
    text.remove_prefix(end + 2);
    if (pipeline.starts_with("- ")) {
      pipeline.remove_prefix(1);
      out.resize(trimmed_before_template(out).size());
    }
    if (pipeline.ends_with(" -")) {
      pipeline.remove_suffix(1);
      text = trimmed_after_template(text);
    }
    out += TRY(run_pipeline(pipeline, interfaces));
  }
  return out.append(text);
}

std::vector<std::string> private_addresses(const Interfaces& interfaces) {
  std::vector<std::string> out;
  for (const InterfaceAddress& one : interfaces) {
    if (is_usable(one) && is_special_address(one) && !is_ipv6(one)) out.push_back(one.address);
  }
  return out;
}

}  // namespace witan::config
