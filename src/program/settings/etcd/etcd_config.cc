#include "program/settings/etcd/etcd_config.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <absl/strings/ascii.h>
#include "foundation/os/memory.h"
#include "program/settings/etcd/etcd_tls.h"
#include "program/settings/etcd/flags.h"
#include "program/settings/etcd/urls.h"

namespace witan::config {
namespace {

// A flag of etcd, and the setting of `witan serve` with the same values.
using EqualFlag = std::pair<std::string_view, std::string_view>;
constexpr EqualFlag kEqualFlags[] = {
    {"name", "name"},
    {"data-dir", "data-dir"},
    {"initial-cluster-state", "initial-cluster-state"},
    {"initial-cluster-token", "initial-cluster-token"},
    {"heartbeat-interval", "heartbeat-ms"},
    {"election-timeout", "election-ms"},
    {"max-request-bytes", "max-request-bytes"},
    {"max-txn-ops", "max-txn-ops"},
    {"enable-grpc-gateway", "etcd-gateway"},
    {"auth-token", "auth-token"},
    {"auth-token-ttl", "auth-token-ttl"},
    {"bcrypt-cost", "bcrypt-cost"},
};

constexpr std::string_view kDefaultClientUrl = "http://localhost:2379";
constexpr std::string_view kDefaultPeerUrl = "http://localhost:2380";

class EtcdTranslation {
 public:
  EtcdTranslation(EtcdFlags flags, bool has_ipv6, Refusals refusals) : flags_(std::move(flags)), has_ipv6_(has_ipv6) {
    config_.refusals = refusals;
    config_.etcd.is_command = true;
    config_.name = "default";
    config_.data_dir = flags_.text("name", config_.name) + ".etcd";
    config_.zookeeper.listen = config_.consul.listen = config_.consul.dns_listen = std::nullopt;
    config_.auto_compaction = {};
    config_.tls.clients.names_users = false;
  }

  Result<Config> run() {
    fit_numbers();
    for (const auto& [flag, setting] : kEqualFlags) TRY(config_.refusals.note(copy(flag, setting)));
    using Self = EtcdTranslation;
    for (const auto step :
         {&Self::set_client_ports, &Self::set_peer_ports, &Self::set_history, &Self::set_quota, &Self::set_log}) {
      TRY(config_.refusals.note((this->*step)()));
    }
    TRY(apply_etcd_tls(config_, flags_, schemes_));
    warn_of("settings without effect here", flags_.ignored);
    warn_of("settings that etcd does not have", flags_.unknown);
    return std::move(config_);
  }

 private:
  template <class T>
  Result<T> checked(std::string_view flag, Parsed<T> parsed) const {
    if (!parsed) return flags_.refusal(flag, parsed.error());
    return std::move(*parsed);
  }
  Result<> set(std::string_view flag, std::string_view setting, std::string_view text) {
    return apply_setting(config_, *find_setting(setting), text, flags_.where(flag));
  }
  Result<> copy(std::string_view flag, std::string_view setting) {
    return flags_.find(flag) == nullptr ? Result<>() : set(flag, setting, flags_.text(flag));
  }
  void warn_of(std::string_view kind, const std::vector<std::string>& names) {
    if (!names.empty()) config_.warnings.push_back(fmt::format("{}: {}", kind, fmt::join(names, ", ")));
  }

  // etcd replaces some numbers by its defaults, and allows others that exceed the limits here.
  void fit_numbers() {
    const auto number = [&](std::string_view flag) { return whole_text_as<uint64_t>(flags_.text(flag)); };
    constexpr uint64_t kMaxCostOfEtcd = 31;
    const uint64_t cost = number("bcrypt-cost").value_or(auth::kDefaultCost);
    if (cost < auth::kMinCost || cost > kMaxCostOfEtcd) flags_.values.erase("bcrypt-cost");
    if (number("auth-token-ttl") == 0U) flags_.values.erase("auth-token-ttl");
    const std::pair<std::string, uint64_t> limits[] = {
        {"bcrypt-cost", auth::kMaxCost}, {"max-request-bytes", 10 << 20}, {"max-txn-ops", 1'000'000}};
    for (const auto& [flag, most] : limits) {
      if (number(flag).value_or(0) <= most) continue;
      config_.warnings.push_back(fmt::format("{}: the maximum of {} is used", flags_.where(flag), most));
      flags_.values.at(flag).text = std::to_string(most);
    }
  }

  // Appends the addresses of a flag to `addresses`. Returns whether one of them has TLS.
  Result<bool> add_listeners(std::string_view flag, std::string_view fallback, std::vector<env::Address>& addresses) {
    const std::string text = flags_.text(flag, fallback);
    if (text.empty()) return false;
    std::vector<EtcdUrl> urls = TRY(checked(flag, parse_etcd_urls(text)));
    for (EtcdUrl& url : urls) {
      if (has_ipv6_ && url.address.is_wildcard()) url.address.host = "::";  // as in etcd, for both protocols
    }
    for (const EtcdUrl& url : urls) {
      const auto is_twin = [&](const EtcdUrl& other) {
        return other.address == url.address && other.has_tls != url.has_tls;
      };
      if (flag.starts_with("listen-client") && !url.has_tls && std::ranges::any_of(urls, is_twin)) {
        config_.tls.mixed_addresses.push_back(url.address);
        continue;
      }
      if (std::ranges::count(taken_, url.address) > 0) {
        return flags_.refusal(flag, fmt::format("{} is named twice: use another port", url.address.text()));
      }
      taken_.push_back(url.address);
      addresses.push_back(url.address);
      if (!url.has_tls) config_.tls.plain_addresses.push_back(url.address);
    }
    return std::ranges::any_of(urls, &EtcdUrl::has_tls);
  }

  Result<> set_client_ports() {
    EtcdConfig& etcd = config_.etcd;
    bool has_tls = TRY(add_listeners("listen-client-urls", kDefaultClientUrl, etcd.more_listen));
    // etcd serves no gRPC on these ports, so without the gateway they give no access to data.
    has_tls |= TRY(add_listeners("listen-client-http-urls", "", etcd.gateway ? etcd.more_listen : etcd.metrics_listen));
    schemes_.plain_clients = !config_.tls.plain_addresses.empty() || !config_.tls.mixed_addresses.empty();
    has_tls |= TRY(add_listeners("listen-metrics-urls", "", etcd.metrics_listen));
    schemes_.secure_clients = has_tls;
    config_.etcd_listen = etcd.more_listen.front();
    etcd.more_listen.erase(etcd.more_listen.begin());
    constexpr std::string_view kAdvertise = "advertise-client-urls";
    if (!flags_.from_file && flags_.find("listen-client-urls") != nullptr && flags_.find(kAdvertise) == nullptr) {
      return fail(Code::Invalid, "--advertise-client-urls is required when --listen-client-urls is set explicitly");
    }
    const auto announced = TRY(checked(kAdvertise, parse_etcd_urls(flags_.text(kAdvertise, kDefaultClientUrl))));
    std::ranges::transform(announced, std::back_inserter(etcd.client_urls), &EtcdUrl::text);
    std::ranges::sort(etcd.client_urls);
    return {};
  }

  Result<> set_peer_ports() {
    constexpr std::string_view kListen = "listen-peer-urls";
    constexpr std::string_view kAdvertise = "initial-advertise-peer-urls";
    std::vector<env::Address>& more = config_.etcd.more_peer_listen;
    const size_t plain_before = config_.tls.plain_addresses.size();
    const bool has_tls = TRY(add_listeners(kListen, kDefaultPeerUrl, more));
    schemes_.secure_peers = has_tls;
    if (has_tls && config_.tls.plain_addresses.size() > plain_before) {
      return flags_.refusal(kListen,
                            "use http:// or https:// in all URLs; WITAN_PEER_TLS_MODE moves a running cluster to TLS");
    }
    config_.peer_listen = more.front();
    more.erase(more.begin());
    const std::string announced = flags_.text(kAdvertise, kDefaultPeerUrl);
    const std::string address = TRY(checked(kAdvertise, peer_address_of(announced)));
    TRY(set(kAdvertise, "peer-advertise", address));
    if (announced.contains(',')) config_.warnings.push_back("of the peer URLs, only " + address + " is announced");
    // etcd takes its default value, which packages write into their files, for no value.
    const EtcdValue* const cluster = flags_.find("initial-cluster");
    if (cluster != nullptr && cluster->text != fmt::format("default={}", kDefaultPeerUrl)) {
      const std::string members = TRY(checked("initial-cluster", initial_cluster_of(cluster->text)));
      TRY(set("initial-cluster", "initial-cluster", members));
    }
    // Members connect as they listen, so these URLs would get plain text.
    for (const std::string_view flag : {kAdvertise, std::string_view("initial-cluster")}) {
      if (!has_tls && flags_.text(flag).contains("https://"))
        return flags_.refusal(flag, "--listen-peer-urls needs https://, too");
    }
    return {};
  }

  Result<> set_history() {
    constexpr std::string_view kProgress = "watch-progress-notify-interval";
    // For etcd, 0 means the default.
    if (parse_duration(flags_.text(kProgress, "0")) != Duration()) TRY(copy(kProgress, "progress-interval"));
    const std::string mode = flags_.text("auto-compaction-mode", "periodic");
    const std::string retention = flags_.text("auto-compaction-retention", "0");
    if (mode != "periodic" && mode != "revision")
      return flags_.refusal("auto-compaction-mode", "expected periodic or revision");
    if (mode == "revision") {
      if (retention != "0") flags_.ignored.emplace_back("auto-compaction-mode=revision (the size limits the history)");
      return {};
    }
    const bool is_hours = retention.find_first_not_of("0123456789") == std::string::npos;
    return set("auto-compaction-retention", "auto-compaction", is_hours ? retention + 'h' : retention);
  }

  // etcd's quota is for a file. The data is in memory here, so the quota never exceeds Witan's default.
  Result<> set_quota() {
    const std::string text = flags_.text("quota-backend-bytes", "0");
    if (text == "0" || text.starts_with('-')) return {};
    const uint64_t quota = TRY(checked("quota-backend-bytes", parse_bytes(text)));
    if (os::usable_memory() == 0 || quota <= os::usable_memory() / 2) config_.memory_quota = quota;
    return {};
  }

  Result<> set_log() {
    const std::string level = absl::AsciiStrToLower(flags_.text("log-level", "info"));
    TRY(set("log-level", "log-level",
            level == "panic" || level == "dpanic" || level == "fatal" ? "error"
            : level == "warning"                                      ? "warn"
                                                                      : level));
    const std::string format = flags_.text("log-format", "console");
    return set("log-format", "log-format", format == "console" ? "text" : format);
  }

  EtcdFlags flags_;
  bool has_ipv6_;
  Config config_;
  EtcdSchemes schemes_;
  std::vector<env::Address> taken_;
};

// etcd resolves names when it compares the announced URL with the initial cluster. All founders need the same list, so
// the member announces the spelling of that list.
void adopt_listed_address(Config& config, const ConfigSources& sources) {
  const auto own = std::ranges::find(config.initial_cluster, config.name, &NamedAddress::name);
  std::optional<env::Address>& announced = config.peer_advertise;
  if (!sources.is_same_host || own == config.initial_cluster.end() || !announced || own->address == *announced) return;
  if (own->address.port == announced->port && sources.is_same_host(own->address.host, announced->host))
    announced = own->address;
}

}  // namespace

Result<Config> read_etcd_config(const GoFlags& flags, const ConfigSources& sources) {
  EtcdFlags collected = TRY(collect_etcd_flags(flags, sources));
  const auto is_ipv6 = [](const os::InterfaceAddress& one) { return one.address.contains(':'); };
  const bool has_ipv6 = sources.interfaces && std::ranges::any_of(sources.interfaces(), is_ipv6);
  Config config = TRY(EtcdTranslation(std::move(collected), has_ipv6, sources.refusals).run());
  TRY(apply_environment(config, sources));
  TRY(read_named_files(config, sources));
  adopt_listed_address(config, sources);
  config.heartbeat_flag = "--heartbeat-interval";
  config.election_flag = "--election-timeout";
  if (const Result<> valid = check(config); !valid)
    TRY(sources.refusals.note(fail(Code::Invalid, valid.error().message)));
  TRY(check_exposure(config));
  return config;
}

}  // namespace witan::config
