#include "program/settings/zoo_file.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "program/settings/properties.h"
#include "program/settings/values.h"
#include "program/settings/zoo_sasl.h"
#include "program/settings/zoo_server.h"
#include "program/settings/zoo_settings.h"

namespace witan::config {
namespace {

using ReadFile = Function<Result<std::string>(const std::string& path)>;

// ---- Reading the settings -----------------------------------------------------------------------

Result<> read_jvm_properties(ZooSettings& settings, std::span<const std::string> defined, ZooKeeperFile& file) {
  for (const std::string& text : defined) {
    const size_t equals = std::min(text.find('='), text.size());
    std::string name = text.substr(0, equals);
    // In Java, -Dname without a value is an empty string.
    const std::string value = text.substr(std::min(equals + 1, text.size()));
    // The AdminServer shows the properties to everybody.
    const bool is_secret = absl::AsciiStrToLower(name).ends_with("password");
    file.properties.emplace_back(name, is_secret ? "***" : value);
    const std::string where = "-D" + name;
    if (name.starts_with("zookeeper.")) name.erase(0, std::string_view("zookeeper.").size());
    TRY(settings.config.refusals.note(
        apply_zoo_setting(settings, {.name = name, .value = trimmed(value), .where = where, .is_property = true})));
  }
  return {};
}

enum class FileKind : uint8_t {
  Main,     // zoo.cfg
  Dynamic,  // a dynamicConfigFile, which may only have settings of the members
};

bool is_allowed_in(FileKind kind, std::string_view name) {
  return kind == FileKind::Main || name.starts_with("server.") || name.starts_with("group.") ||
         name.starts_with("weight.") || name == "version";
}

Result<> read_settings_file(ZooSettings& settings, const std::string& path, FileKind kind, ReadFile& read_file) {
  const std::string contents = TRY(read_file(path));
  const std::vector<Property> properties = TRY(parse_properties(path, contents));
  std::map<std::string_view, size_t> lines;  // first line of each setting
  for (const Property& property : properties) {
    const std::string where = fmt::format("{}, line {}", path, property.line);
    const std::string_view name = property.name;
    if (const auto [before, first] = lines.emplace(name, property.line); !first) {
      settings.config.warnings.push_back(
          fmt::format("{}: {} is also set in line {}; the last one is used", where, name, before->second));
    }
    if (property.value.contains(" #") || property.value.contains("\t#")) {
      settings.config.warnings.push_back(fmt::format(
          "{}: the text from # on is part of {}, as in ZooKeeper; a comment needs its own line", where, name));
    }
    if (!is_allowed_in(kind, name)) {
      return fail(Code::Invalid, fmt::format("{}: {} is not allowed in a dynamicConfigFile", where, name));
    }
    TRY(settings.config.refusals.note(
        apply_zoo_setting(settings, {.name = name, .value = trimmed(property.value), .where = where})));
  }
  return {};
}

Result<> read_settings_files(ZooSettings& settings, const std::string& path, ReadFile& read_file) {
  TRY(read_settings_file(settings, path, FileKind::Main, read_file));
  if (settings.dynamic_file.empty()) return {};
  if (!settings.servers.empty()) {
    settings.config.warnings.push_back(path + ": its servers are ignored, because dynamicConfigFile is set");
  }
  settings.servers.clear();
  return read_settings_file(settings, settings.dynamic_file, FileKind::Dynamic, read_file);
}

// ---- Members ------------------------------------------------------------------------------------

// The number of a member is one byte of the ids of its sessions, and 0 and 255 are reserved.
constexpr uint32_t kLastMemberNumber = 254;

// Gives the highest free numbers to the servers whose own numbers are not possible.
void replace_reserved_numbers(const ZooSettings& settings) {
  uint32_t next = kLastMemberNumber;
  for (NamedAddress& member : settings.config.initial_cluster) {
    if (member.number >= 1 && member.number <= kLastMemberNumber) continue;
    while (settings.servers.contains(next)) --next;
    settings.config.warnings.push_back(fmt::format("server.{} is server.{} in /zookeeper/config", member.number, next));
    member.number = next--;
  }
}

bool is_single_server(const ZooSettings& settings) {
  return settings.servers.empty() || (settings.servers.size() == 1 && settings.standalone);
}

Result<> check_servers(const ZooSettings& settings, std::optional<uint32_t> own, const std::string& path) {
  if (settings.servers.size() > kLastMemberNumber) return fail(Code::Invalid, path + ": the maximum is 254 servers");
  if (settings.init_limit == 0 || settings.sync_limit == 0) {
    return fail(Code::Invalid, fmt::format("{}: {} is missing; it is required for several servers", path,
                                           settings.init_limit == 0 ? "initLimit" : "syncLimit"));
  }
  for (const auto& [number, server] : settings.servers) {
    if (server.quorum.is_wildcard() && own.value_or(number) != number) {
      return fail(Code::Invalid,
                  fmt::format("{}: server.{}={} is not an address for other servers: name the host, and add "
                              "quorumListenOnAllIPs=true to listen on all addresses",
                              path, number, server.quorum.host));
    }
  }
  const auto is_observer = [](const auto& entry) { return entry.second.observer; };
  if (!std::ranges::all_of(settings.servers, is_observer)) return {};
  return fail(Code::Invalid, fmt::format("{}: all servers are observers; at least one participant is required", path));
}

// Returns the number of this server, which the file myid contains.
Result<uint32_t> read_own_number(const ZooSettings& settings, ReadFile& read_file) {
  const std::string path = settings.data_dir + "/myid";
  const Result<std::string> contents = read_file(path);
  if (!contents) {
    return fail(contents.error().code, fmt::format("the file myid with the number of this server cannot be read: {}",
                                                   contents.error().message));
  }
  const Parsed<uint64_t> number = parse_number(trimmed(*contents), 0, INT32_MAX);
  if (!number) return fail(Code::Invalid, fmt::format("{}: {}", path, number.error()));
  const auto own = static_cast<uint32_t>(*number);
  if (settings.servers.contains(own)) return own;
  return fail(Code::Invalid, fmt::format("{} says {}, but there is no server.{}", path, own, own));
}

// Returns the line server.N of this server; null for a single server without such a line.
Result<const ZooServer*> find_own_server(const ZooSettings& settings, const std::string& path, ReadFile& read_file) {
  if (settings.servers.empty()) return nullptr;
  if (is_single_server(settings)) return &settings.servers.begin()->second;
  const Result<uint32_t> own = read_own_number(settings, read_file);
  TRY(settings.config.refusals.note(check_servers(settings, own ? std::optional(*own) : std::nullopt, path)));
  if (own) return &settings.servers.at(*own);
  TRY(settings.config.refusals.note(own.error()));
  return &settings.servers.begin()->second;
}

// Client address of a server. The local clientPort is used for servers without one, because zoo.cfg is usually the same
// on all machines. A server with another port publishes it when it starts.
std::string client_address(const ZooSettings& settings, const ZooServer& server) {
  env::Address out = server.client.value_or(env::Address{.host = "0.0.0.0", .port = settings.client_port.value_or(0)});
  if (out.port == 0) return {};
  if (out.is_wildcard()) out.host = server.quorum.host;
  return out.text();
}

void apply_members(const ZooSettings& settings, const ZooServer& self, ZooKeeperFile& file) {
  Config& config = settings.config;
  config.name = std::to_string(self.number);
  config.peer_advertise = self.quorum;
  config.peer_listen = self.quorum;
  if (settings.listen_on_all) config.peer_listen->host = "0.0.0.0";
  config.initial_cluster.clear();
  for (const auto& [number, server] : settings.servers) {
    config.initial_cluster.push_back({.name = std::to_string(number),
                                      .address = server.quorum,
                                      .number = number,
                                      .learner = server.observer,
                                      .zookeeper = client_address(settings, server),
                                      .election_port = server.election_port});
    file.servers += server.line() + "\n";
  }
  replace_reserved_numbers(settings);
  file.server_id = self.number;
  file.init_limit = settings.init_limit;
  file.sync_limit = settings.sync_limit;
  file.quorum_port = self.quorum.port;
  file.election_port = self.election_port;
  if (!settings.peer_type.empty() && (settings.peer_type == "observer") != self.observer) {
    config.warnings.push_back(
        fmt::format("peerType={} differs from the role in server.{}, which is used", settings.peer_type, self.number));
  }
}

// ---- Other settings -----------------------------------------------------------------------------

Result<> apply_client_port(const ZooSettings& settings, const ZooServer* self, const std::string& path) {
  env::Address listen{.host = settings.client_host, .port = settings.client_port.value_or(0)};
  if (self != nullptr && self->client) {
    if (settings.client_port && *settings.client_port != self->client->port) {
      return fail(Code::Invalid, fmt::format("{}: clientPort={}, but {}: use the same port, or remove clientPort", path,
                                             *settings.client_port, self->line()));
    }
    listen = *self->client;
  } else if (!settings.client_port) {
    return fail(Code::Invalid, fmt::format("{}: clientPort is missing", path));
  }
  ZooKeeperConfig& config = settings.config.zookeeper;
  config.listen = listen;
  config.advertise = listen;
  if (listen.is_wildcard()) config.advertise->host = self == nullptr ? "localhost" : self->quorum.host;
  return {};
}

void apply_admin(const ZooSettings& settings) {
  constexpr uint16_t kPort = 8080;  // ZooKeeper's default
  std::optional<env::Address>& listen = settings.config.zookeeper.admin_listen;
  listen.reset();
  if (!settings.admin.value_or(settings.admin_port.has_value())) return;
  listen = env::Address{.host = settings.admin_host, .port = settings.admin_port.value_or(kPort)};
}

void apply_metrics(const ZooSettings& settings) {
  if (!settings.metrics_class.ends_with(".PrometheusMetricsProvider")) return;
  Config& config = settings.config;
  const Parsed<uint16_t> port = parse_port(settings.metrics_port);
  if (!port) return config.warnings.push_back("metricsProvider.httpPort stays closed: " + port.error());
  config.zookeeper.metrics_listen = env::Address{settings.metrics_host, *port};
  config.tls.plain_addresses.push_back(*config.zookeeper.metrics_listen);
}

// With another algorithm, ZooKeeper accepts no password for a superDigest of SHA-1.
void apply_digest_algorithm(const ZooSettings& settings) {
  const std::string algorithm = absl::AsciiStrToUpper(settings.digest_algorithm);
  if (algorithm == "SHA1" || algorithm == "SHA-1" || algorithm == "SHA") return;
  settings.config.zookeeper.super_digest.clear();
  settings.config.warnings.emplace_back(
      "DigestAuthenticationProvider.digestAlg: digests are always SHA-1, so superDigest and the ACLs with other "
      "digests match no client");
}

void warn_of_settings_without_effect(const ZooSettings& settings, const std::string& path) {
  std::vector<std::string> names = settings.without_effect;
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  if (names.empty()) return;
  settings.config.warnings.push_back(fmt::format("{}: settings without effect here: {}", path, fmt::join(names, ", ")));
}

}  // namespace

Result<> apply_zoo_file(Config& config, const std::string& path, std::span<const std::string> defined,
                        Function<Result<std::string>(const std::string&)>& read_file) {
  config.zookeeper.tick = milliseconds(3000);  // ZooKeeper's default
  ZooSettings settings{.config = config};
  ZooKeeperFile file;
  TRY(read_jvm_properties(settings, defined, file));
  TRY(read_settings_files(settings, path, read_file));

  if (settings.data_dir.empty())
    TRY(config.refusals.note(fail(Code::Invalid, fmt::format("{}: dataDir is missing", path))));
  config.data_dir = settings.data_dir + "/witan";
  config.replaced_dirs.insert(config.replaced_dirs.begin(), settings.data_dir);
  config.etcd_listen.reset();
  config.consul.listen.reset();
  config.consul.dns_listen.reset();
  const ZooServer* const self = TRY(find_own_server(settings, path, read_file));
  const std::optional<env::Address> secure = settings.tls.secure_address();
  if (secure && !settings.client_port && (self == nullptr || !self->client)) {
    settings.client_host = secure->host;
    settings.client_port = secure->port;
  }
  if (is_single_server(settings)) {
    config.peer_listen.reset();
  } else {
    apply_members(settings, *self, file);
  }
  TRY(config.refusals.note(apply_client_port(settings, self, path)));
  TRY(config.refusals.note(apply_zoo_sasl(settings, read_file)));
  apply_metrics(settings);
  apply_admin(settings);
  apply_digest_algorithm(settings);
  TRY(settings.tls.apply(config, path, read_file));
  warn_of_settings_without_effect(settings, path);
  config.zookeeper.file = std::move(file);
  return {};
}

}  // namespace witan::config
