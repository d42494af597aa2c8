#include "program/settings/etcd/flags.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include <absl/strings/str_split.h>
#include <cmath>
#include "foundation/base/text.h"
#include "program/settings/etcd/yaml_file.h"

namespace witan::config {
namespace {

constexpr std::string_view kWithEffect =
    "name=NAME data-dir=PATH config-file=FILE listen-client-urls=URLS listen-client-http-urls=URLS "
    "advertise-client-urls=URLS listen-metrics-urls=URLS listen-peer-urls=URLS initial-advertise-peer-urls=URLS "
    "initial-cluster=NAME=URL,... initial-cluster-state=new|existing initial-cluster-token=TEXT heartbeat-interval=MS "
    "election-timeout=MS quota-backend-bytes=BYTES max-request-bytes=BYTES max-txn-ops=COUNT "
    "auto-compaction-mode=periodic auto-compaction-retention=DURATION watch-progress-notify-interval=DURATION "
    "enable-grpc-gateway cert-file=FILE key-file=FILE trusted-ca-file=FILE client-cert-auth client-crl-file=FILE "
    "peer-cert-file=FILE peer-key-file=FILE peer-trusted-ca-file=FILE peer-client-cert-auth peer-crl-file=FILE "
    "peer-cert-allowed-cn=NAMES cipher-suites=NAMES tls-min-version=TLS1.2|TLS1.3 auth-token=simple|jwt,... "
    "peer-skip-client-san-verification auto-tls peer-auto-tls self-signed-cert-validity=YEARS "
    "client-cert-allowed-hostname=HOSTS client-cert-allowed-cn=NAMES peer-cert-allowed-hostname=HOSTS "
    "peer-client-cert-file=FILE peer-client-key-file=FILE tls-max-version=TLS1.2|TLS1.3 host-whitelist=HOSTS "
    "auth-token-ttl=SECONDS bcrypt-cost=COST log-level=LEVEL log-format=json|console version";

// Flags that tune parts which Witan does not have, or that only loosen a check.
constexpr std::string_view kFlagsWithoutEffect =
    "backend-batch-interval= backend-batch-limit= backend-bbolt-freelist-type= bootstrap-defrag-threshold-megabytes= "
    "client-cert-file= client-key-file= compact-hash-check-enabled compact-hash-check-time= compaction-batch-limit= "
    "compaction-sleep-interval= corrupt-check-time= cors= debug discovery-cacert= discovery-cert= "
    "discovery-dial-timeout= discovery-fallback= discovery-insecure-skip-tls-verify discovery-insecure-transport "
    "discovery-keepalive-time= discovery-keepalive-timeout= discovery-key= discovery-password= discovery-proxy= "
    "discovery-request-timeout= discovery-srv-name= discovery-token= discovery-user= distributed-tracing-address= "
    "distributed-tracing-instance-id= distributed-tracing-sampling-rate= distributed-tracing-service-name= "
    "downgrade-check-time= enable-distributed-tracing enable-lease-checkpoint enable-lease-checkpoint-persist "
    "enable-log-rotation enable-pprof enable-v2 enable-v2v3= feature-gates= grpc-keepalive-interval= "
    "grpc-keepalive-min-time= grpc-keepalive-timeout= initial-corrupt-check initial-election-tick-advance log-output= "
    "log-outputs= log-package-levels= log-rotation-config-json= logger= max-concurrent-streams= max-learners= "
    "max-snapshots= max-wals= memory-mlock metrics= pre-vote proxy-dial-timeout= "
    "proxy-failure-wait= proxy-read-timeout= proxy-refresh-interval= proxy-write-timeout= raft-read-timeout= "
    "raft-write-timeout= snapshot-catch-up-entries= snapshot-catchup-entries= "
    "snapshot-count= socket-reuse-address socket-reuse-port stop-grpc-service-on-defrag strict-reconfig-check "
    "txn-mode-write-with-shared-buffer unsafe-no-fsync v2-deprecation= wal-dir= warning-apply-duration= "
    "warning-unary-request-duration=";

// A start without these flags would be less secure, or would form another cluster.
struct UnsupportedFlag {
  std::string_view declared;
  std::string_view harmless;  // the value that asks for nothing
  std::string_view advice;
};
constexpr std::string_view kNameMembers = "name the members in --initial-cluster";
constexpr UnsupportedFlag kUnsupportedFlags[] = {
    {"force-new-cluster", "false", "run `witan recover --data-dir DIR` on the stopped member"},
    {"discovery=", "", kNameMembers},
    {"discovery-endpoints=", "", kNameMembers},
    {"discovery-srv=", "", kNameMembers},
    {"proxy=", "off", "let the clients name the members"},
};

constexpr std::string_view kExperimental = "experimental-";

std::string_view name_of_declared(std::string_view declared) { return declared.substr(0, declared.find('=')); }

std::optional<std::string_view> declared_in(std::string_view list, std::string_view name) {
  const std::vector<std::string_view> words = words_in(list);
  const auto found = std::ranges::find(words, name, name_of_declared);
  return found == words.end() ? std::nullopt : std::optional(*found);
}

// Many flags had the prefix "experimental-" in some release. The new name comes last, so that its variable wins.
std::string all_etcd_flags() {
  std::string all =
      fmt::format("{0}watch-progress-notify-interval= {0}peer-skip-client-san-verification", kExperimental);
  for (const std::string_view word : words_in(kFlagsWithoutEffect)) all += fmt::format(" {}{}", kExperimental, word);
  for (const UnsupportedFlag& flag : kUnsupportedFlags) all += fmt::format(" {}", flag.declared);
  return fmt::format("{} {} {}", all, kFlagsWithoutEffect, kWithEffect);
}

Result<std::string> switch_text(const EtcdValue& value) {
  const std::string text = absl::AsciiStrToLower(value.text);
  bool is_on = text == "on";
  if (is_on || text == "off" || absl::SimpleAtob(text, &is_on)) return is_on ? "true" : "false";
  return fail(Code::Invalid, fmt::format("{} {}: expected true or false", value.where, value.text));
}

bool takes_number(std::string_view declared) {
  return std::ranges::count(words_in("MS BYTES COUNT SECONDS COST YEARS"), declared.substr(declared.find('=') + 1)) > 0;
}

// Converts the whole numbers of Go and YAML: "0x10", "0o20", "020", "+1_000", "8.6e+09".
std::optional<std::string> decimal_of(std::string text) {
  absl::AsciiStrToLower(&text);
  std::erase(text, '_');
  if (text.starts_with('+')) text.erase(0, 1);
  constexpr std::pair<std::string_view, int> kBases[] = {{"0x", 16}, {"0b", 2}, {"0o", 8}, {"0", 8}, {"", 10}};
  for (const auto& [prefix, base] : kBases) {
    if (!text.starts_with(prefix)) continue;
    if (const auto number = whole_text_as<int64_t>(text.substr(prefix.size()), base)) return std::to_string(*number);
  }
  const std::optional<double> real = whole_text_as<double>(text);
  if (real && std::isfinite(*real) && *real == std::floor(*real)) return fmt::format("{:.0f}", *real);
  return std::nullopt;
}

using EtcdValues = std::map<std::string, EtcdValue, std::less<>>;

void set_etcd_value(EtcdValues& values, std::string_view name, EtcdValue value) {
  if (name.starts_with(kExperimental)) name.remove_prefix(kExperimental.size());
  values.insert_or_assign(std::string(name), std::move(value));
}

EtcdValues values_of_process(const GoFlags& flags, const ConfigSources& sources, EtcdFlags& out) {
  EtcdValues values;
  std::ranges::copy_if(sources.variables, std::back_inserter(out.unknown),
                       [](const std::string& variable) { return variable.starts_with("ETCD_"); });
  const std::string all = all_etcd_flags();
  for (const std::string_view declared : words_in(all)) {
    const std::string_view name = name_of_declared(declared);
    const std::string variable = "ETCD" + environment_name(name).substr(std::string_view("WITAN").size());
    const std::string text = sources.environment(variable).value_or("");
    std::erase(out.unknown, variable);
    // Images often have ETCD_VERSION for another purpose.
    if (!text.empty() && name != "version") set_etcd_value(values, name, {text, variable});
  }
  for (const auto& [name, text] : flags.given) set_etcd_value(values, name, {text, "--" + name});
  return values;
}

Result<EtcdValues> values_of_file(const std::string& path, const ConfigSources& sources) {
  const std::string text = TRY(sources.read_file(path));
  const std::vector<YamlSetting> settings = TRY(parse_etcd_yaml(path, text));
  EtcdValues values;
  for (const YamlSetting& setting : settings) {
    if (setting.is_nested && declared_in(kWithEffect, setting.flag)) {
      TRY(sources.refusals.note(fail(Code::Invalid, setting.where + ": expected a value or a list of values")));
      continue;
    }
    // A number in the file is in nanoseconds.
    const auto number =
        setting.flag.ends_with("watch-progress-notify-interval") ? decimal_of(setting.text) : std::nullopt;
    set_etcd_value(values, setting.flag, {number ? *number + "ns" : setting.text, setting.where});
  }
  return values;
}

Result<> sort_flag(const std::string& name, EtcdValue value, EtcdFlags& out) {
  const auto* const unsupported = std::ranges::find_if(
      kUnsupportedFlags, [&](const UnsupportedFlag& flag) { return name_of_declared(flag.declared) == name; });
  const bool is_unsupported = unsupported != std::end(kUnsupportedFlags);
  const auto declared = is_unsupported ? std::optional(unsupported->declared) : declared_in(kWithEffect, name);
  if (name == "enable-v2" && switch_text(value) == "true") {
    out.ignored.emplace_back("enable-v2 (clients of /v2/keys get 404)");
    return {};
  }
  if (!declared) {
    (declared_in(kFlagsWithoutEffect, name) ? out.ignored : out.unknown).push_back(name);
    return {};
  }
  if (!declared->contains('=')) value.text = TRY(switch_text(value));
  if (takes_number(*declared)) value.text = decimal_of(value.text).value_or(value.text);
  if (!is_unsupported) {
    out.values.emplace(name, std::move(value));
  } else if (value.text != unsupported->harmless) {
    return fail(Code::Invalid, fmt::format("{} is not supported: {}", value.where, unsupported->advice));
  }
  return {};
}

}  // namespace

const EtcdValue* EtcdFlags::find(std::string_view name) const {
  const auto found = values.find(name);
  return found == values.end() ? nullptr : &found->second;
}

std::string EtcdFlags::text(std::string_view name, std::string_view fallback) const {
  const EtcdValue* const value = find(name);
  return value != nullptr ? value->text : std::string(fallback);
}

std::vector<std::string> EtcdFlags::list(std::string_view name) const {
  std::vector<std::string> items = absl::StrSplit(text(name), ',', absl::SkipWhitespace());
  for (std::string& item : items) item = std::string(trimmed(item));
  return items;
}

std::string EtcdFlags::where(std::string_view name) const {
  const EtcdValue* const value = find(name);
  return value != nullptr ? fmt::format("{} {}", value->where, value->text) : fmt::format("--{}", name);
}

Error EtcdFlags::refusal(std::string_view name, std::string_view why) const {
  return {Code::Invalid, fmt::format("{}: {}", where(name), why)};
}

std::string_view etcd_flags_with_effect() { return kWithEffect; }

Result<GoFlags> parse_etcd_flags(std::span<const std::string> words, const Refusals& refusals) {
  GoFlags flags = TRY(GoFlags::parse(words, all_etcd_flags(), refusals));
  if (flags.arguments.empty()) return flags;
  return fail(Code::Invalid,
              fmt::format("'{}' is not a valid flag; a switch takes its value after '='", flags.arguments[0]));
}

Result<EtcdFlags> collect_etcd_flags(const GoFlags& flags, const ConfigSources& sources) {
  EtcdFlags out;
  EtcdValues values = values_of_process(flags, sources, out);
  if (const auto file = values.extract("config-file"); !file.empty() && !file.mapped().text.empty()) {
    for (const auto& [name, value] : values) out.ignored.push_back(value.where + " (beside a file)");
    values = TRY(values_of_file(file.mapped().text, sources));
    out.from_file = true;
  }
  for (auto& [name, value] : values) {
    if (!value.text.empty()) TRY(sources.refusals.note(sort_flag(name, std::move(value), out)));
  }
  return out;
}

}  // namespace witan::config
