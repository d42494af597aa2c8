#include "program/settings/zoo_settings.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "api/zookeeper/four_letter_commands.h"
#include "foundation/wire/url.h"
#include "program/settings/ignored_zoo_settings.h"
#include "program/settings/values.h"

namespace witan::config {
namespace {

Parsed<void> invalid(std::string what) { return std::unexpected(std::move(what)); }

// Accepts the values that ZooKeeper documents. Java treats all other values as false, which would turn a misspelled
// setting off.
Parsed<bool> parse_bool(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  if (lower == "true" || lower == "yes") return true;
  if (lower == "false" || lower == "no" || lower.empty()) return false;
  return std::unexpected(std::string("expected true or false"));
}

// ---- Readers of one kind of value, for the field that the template argument names ---------------

template <class T>
T& field_of(ZooSettings& settings, T ZooSettings::* field) {
  return settings.*field;
}
template <class T>
T& field_of(ZooSettings& settings, T ZooKeeperConfig::* field) {
  return settings.config.zookeeper.*field;
}

template <auto kField>
Parsed<void> read_text(ZooSettings& settings, std::string_view value) {
  field_of(settings, kField) = std::string(value);
  return {};
}

template <auto kField>
Parsed<void> read_bool(ZooSettings& settings, std::string_view value) {
  field_of(settings, kField) = TRY(parse_bool(value));
  return {};
}

template <auto kField>
Parsed<void> read_port(ZooSettings& settings, std::string_view value) {
  field_of(settings, kField) = TRY(parse_port(value));
  return {};
}

template <auto kField>
Parsed<void> read_ticks(ZooSettings& settings, std::string_view value) {
  field_of(settings, kField) = static_cast<int64_t>(TRY(parse_number(value, 1, INT32_MAX)));
  return {};
}

template <auto kField>
Parsed<void> read_host(ZooSettings& settings, std::string_view value) {
  if (value.empty() || value.find_first_of(" /,") != std::string_view::npos) return invalid("expected a host");
  field_of(settings, kField) = value;
  return {};
}

// ---- Readers of single settings -----------------------------------------------------------------

Parsed<void> read_data_dir(ZooSettings& settings, std::string_view value) {
  if (value.empty()) return invalid("expected the path of a directory");
  settings.data_dir = value;
  return {};
}

Parsed<void> read_client_port(ZooSettings& settings, std::string_view value) {
  settings.client_port.reset();
  return value == "0" ? Parsed<void>() : read_port<&ZooSettings::client_port>(settings, value);
}

Parsed<void> read_peer_type(ZooSettings& settings, std::string_view value) {
  if (value != "participant" && value != "observer") return invalid("expected participant or observer");
  settings.peer_type = value;
  return {};
}

// Accepts hexadecimal numbers like Java's Integer.getInteger, because ZooKeeper's documentation uses one for this
// setting.
Parsed<void> read_max_packet(ZooSettings& settings, std::string_view value) {
  constexpr uint64_t kLeast = 1024;
  constexpr uint64_t kMost = 10u << 20;
  const bool hexadecimal = value.starts_with("0x") || value.starts_with("0X");
  const std::string_view digits = value.substr(hexadecimal ? 2 : 0);
  uint64_t bytes = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), bytes, hexadecimal ? 16 : 10);
  if (error != std::errc() || end != digits.data() + digits.size()) return invalid("expected a number of bytes");
  Config& config = settings.config;
  if (bytes < kLeast) {
    config.warnings.push_back(fmt::format("jute.maxbuffer={}: the minimum is {} bytes", value, kLeast));
  } else if (bytes > kMost) {
    config.warnings.push_back(fmt::format("jute.maxbuffer={}: the maximum is {} bytes", value, kMost));
  }
  config.zookeeper.max_packet = std::clamp(bytes, kLeast, kMost);
  return {};
}

// Unknown words cause only a warning, because ZooKeeper accepts any list.
Parsed<void> read_four_letter_words(ZooSettings& settings, std::string_view value) {
  Config& config = settings.config;
  config.zookeeper.words.clear();
  while (!value.empty()) {
    const size_t comma = std::min(value.find(','), value.size());
    const std::string_view word = trimmed(value.substr(0, comma));
    value.remove_prefix(std::min(comma + 1, value.size()));
    if (word == "*" || api::zookeeper::is_four_letter_word(word)) {
      config.zookeeper.words.emplace_back(word);
    } else if (!word.empty()) {
      config.warnings.push_back(fmt::format("4lw.commands.whitelist: unknown command {}", word));
    }
  }
  return {};
}

Parsed<void> read_admin_url(ZooSettings& settings, std::string_view value) {
  if (!value.starts_with('/') || value.ends_with('/') || value.find_first_of(" ?#\"<>") != std::string_view::npos) {
    return invalid("expected a path such as /commands");
  }
  settings.config.zookeeper.admin_url = value;
  return {};
}

Parsed<void> read_admin_idle(ZooSettings& settings, std::string_view value) {
  settings.config.zookeeper.admin_idle = milliseconds(TRY(parse_number(value, 1, 86'400'000)));
  return {};
}

// The JVM accepts "-Dname==path", too, with which the file replaces the JVM's own configuration.
Parsed<void> read_jaas_file(ZooSettings& settings, std::string_view value) {
  if (value.starts_with('=')) value.remove_prefix(1);
  settings.jaas_file = value;
  // Java also takes a URL. The further slashes of file:///etc/jaas.conf do no harm in a path.
  constexpr std::string_view kScheme = "file:";
  if (!value.starts_with(kScheme)) return {};
  std::optional<std::string> path = wire::url_decode(value.substr(kScheme.size()));
  if (!path) return invalid("expected two hexadecimal digits after each % of a URL");
  settings.jaas_file = std::move(*path);
  return {};
}

// ---- The table of settings ----------------------------------------------------------------------

struct ZooKey {
  std::string_view name;
  // Either Witan has the same setting under another name, or there is a function that reads the value.
  std::string_view same_as = {};
  Parsed<void> (*read)(ZooSettings& settings, std::string_view value) = nullptr;
  bool property = false;  // also accepted as a -D property
  // An unknown value of this switch is false, as in Java, and causes a warning. False grants no access.
  bool is_lenient = false;
};

// For a setting that shortens Kerberos names or names a superuser, returns the spelling that ZooKeeper needs; empty if
// the setting has that spelling. A switch must be "true" in lower case, and a property must begin with "zookeeper.".
std::string missing_spelling(const WrittenSetting& written) {
  const bool shortens = written.name.starts_with("kerberos.remove");
  const std::string value = absl::AsciiStrToLower(std::string(written.value));
  if (shortens && value != "true" && value != "yes") return {};
  const bool grants = shortens || written.name == "security.auth_to_local" || written.name.starts_with("superUser") ||
                      written.name.contains("AuthenticationProvider.super");
  if (grants && written.is_property && !written.where.starts_with("-Dzookeeper."))
    return fmt::format("-Dzookeeper.{}", written.name);
  return shortens && written.value != "true" ? fmt::format("{}=true", written.name) : "";
}

constexpr ZooKey kKeys[] = {
    {.name = "tickTime", .same_as = "zookeeper-tick-ms"},
    {.name = "dataDir", .read = read_data_dir},
    {.name = "clientPort", .read = read_client_port},
    {.name = "clientPortAddress", .read = read_host<&ZooSettings::client_host>},
    {.name = "minSessionTimeout", .same_as = "zookeeper-min-session-ms"},
    {.name = "maxSessionTimeout", .same_as = "zookeeper-max-session-ms"},
    {.name = "maxClientCnxns", .same_as = "zookeeper-max-connections"},

    {.name = "initLimit", .read = read_ticks<&ZooSettings::init_limit>},
    {.name = "syncLimit", .read = read_ticks<&ZooSettings::sync_limit>},
    {.name = "peerType", .read = read_peer_type},
    {.name = "standaloneEnabled", .read = read_bool<&ZooSettings::standalone>},
    {.name = "quorumListenOnAllIPs", .read = read_bool<&ZooSettings::listen_on_all>},
    {.name = "dynamicConfigFile", .read = read_text<&ZooSettings::dynamic_file>},

    {.name = "4lw.commands.whitelist", .read = read_four_letter_words, .property = true},
    {.name = "admin.enableServer", .read = read_bool<&ZooSettings::admin>, .property = true},
    {.name = "admin.serverPort", .read = read_port<&ZooSettings::admin_port>, .property = true},
    {.name = "admin.serverAddress", .read = read_host<&ZooSettings::admin_host>, .property = true},
    {.name = "admin.commandURL", .read = read_admin_url, .property = true},
    {.name = "admin.idleTimeout", .read = read_admin_idle, .property = true},

    {.name = "jute.maxbuffer", .read = read_max_packet, .property = true},
    {.name = "snapCount", .same_as = "snapshot-entries", .property = true},
    {.name = "enforceQuota", .read = read_bool<&ZooKeeperConfig::enforce_quota>, .property = true},
    {.name = "reconfigEnabled", .read = read_bool<&ZooKeeperConfig::reconfig>, .property = true},
    {.name = "readonlymode.enabled", .read = read_bool<&ZooKeeperConfig::read_only>, .property = true},
    {.name = "znode.container.checkIntervalMs", .same_as = "zookeeper-container-check-ms", .property = true},

    {.name = "DigestAuthenticationProvider.superDigest", .same_as = "zookeeper-super-digest", .property = true},
    {.name = "DigestAuthenticationProvider.enabled",
     .read = read_bool<&ZooKeeperConfig::digest_logins>,
     .property = true,
     .is_lenient = true},
    {.name = "DigestAuthenticationProvider.digestAlg",
     .read = read_text<&ZooSettings::digest_algorithm>,
     .property = true},
    {.name = "java.security.auth.login.config", .read = read_jaas_file, .property = true},
    {.name = "sasl.serverconfig", .read = read_text<&ZooSettings::jaas_section>, .property = true},
    {.name = kSuperPassword, .read = read_text<&ZooSettings::sasl_super_password>, .property = true},
    {.name = "java.security.krb5.conf", .read = read_text<&ZooKeeperConfig::krb5_file>, .property = true},
    {.name = "java.security.krb5.realm", .read = read_text<&ZooSettings::default_realm>, .property = true},
    {.name = "security.auth_to_local", .read = read_text<&ZooSettings::name_rules>, .property = true},
    {.name = "kerberos.removeHostFromPrincipal",
     .read = read_bool<&ZooSettings::removes_host>,
     .property = true,
     .is_lenient = true},
    {.name = "kerberos.removeRealmFromPrincipal",
     .read = read_bool<&ZooSettings::removes_realm>,
     .property = true,
     .is_lenient = true},
    {.name = "sessionRequireClientSASLAuth", .read = read_bool<&ZooSettings::requires_sasl>, .property = true},
    {.name = "enforce.auth.enabled", .read = read_bool<&ZooSettings::enforces_schemes>, .property = true},
    {.name = "enforce.auth.schemes", .read = read_text<&ZooSettings::enforced_schemes>, .property = true},
    {.name = "X509AuthenticationProvider.superUser", .read = read_text<&ZooKeeperConfig::x509_super>, .property = true},
    {.name = "metricsProvider.className", .read = read_text<&ZooSettings::metrics_class>},
    {.name = "metricsProvider.httpHost", .read = read_text<&ZooSettings::metrics_host>},
    {.name = "metricsProvider.httpPort", .read = read_text<&ZooSettings::metrics_port>},
};

Parsed<void> read_value(const ZooKey& key, ZooSettings& settings, std::string_view value) {
  if (key.read != nullptr) return key.read(settings, value);
  // The default session timeouts are written as -1 in zoo.cfg and as 0 in Witan's own settings.
  const bool is_default = key.name.ends_with("SessionTimeout") && value == "-1";
  return find_setting(key.same_as)->apply(settings.config, is_default ? "0" : value);
}

// ---- Settings whose names have a number ---------------------------------------------------------

Parsed<void> read_or_switch_off(const ZooKey& key, ZooSettings& settings, const WrittenSetting& written) {
  if (!key.is_lenient || parse_bool(written.value).has_value()) return read_value(key, settings, written.value);
  settings.config.warnings.push_back(fmt::format("{}: {}: '{}' counts as false, as in ZooKeeper: write true or false",
                                                 written.where, written.name, written.value));
  return read_value(key, settings, "false");
}

Parsed<void> read_server(ZooSettings& settings, const WrittenSetting& written) {
  const Parsed<uint64_t> number = parse_number(written.name.substr(written.name.find('.') + 1), 0, INT32_MAX);
  if (!number) return invalid("the server's number: " + number.error());
  ZooServer server = TRY(parse_zoo_server(static_cast<uint32_t>(*number), written.value));
  if (written.value.find('|') != std::string_view::npos) {
    settings.config.warnings.push_back(fmt::format("{}: only the first of its addresses is used", written.name));
  }
  settings.servers[server.number] = std::move(server);
  return {};
}

// Whether `name` is `prefix` or begins with `prefix` and a dot.
bool is_numbered(std::string_view prefix, std::string_view name) {
  return name == prefix || (name.starts_with(prefix) && name[prefix.size()] == '.');
}

// Handles superUser.N and the provider of SASL in authProvider.N. Returns false for other settings.
bool read_sasl(ZooKeeperConfig& config, const WrittenSetting& written) {
  if (is_numbered("superUser", written.name)) {
    config.sasl_super.emplace_back(written.value);
    return true;
  }
  constexpr std::string_view kSaslProvider = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
  if (!is_numbered("authProvider", written.name) || written.value != kSaslProvider) return false;
  config.sasl_ids = true;
  return true;
}

// ---- Settings without effect --------------------------------------------------------------------

std::string_view nearest_key(std::string_view name) {
  std::vector<std::string_view> names;
  for (const ZooKey& key : kKeys) names.push_back(key.name);
  std::ranges::copy(ignored_zoo_settings(), std::back_inserter(names));
  return nearest_name(name, names);
}

void warn_of_no_effect(ZooSettings& settings, const WrittenSetting& written) {
  std::vector<std::string>& warnings = settings.config.warnings;
  if (const std::optional<std::string_view> reason = why_ignored(written.name)) {
    if (reason->empty()) {
      settings.without_effect.emplace_back(written.name);
    } else {
      warnings.push_back(fmt::format("{}: {} has no effect: {}", written.where, written.name, *reason));
    }
    return;
  }
  const std::string_view near = written.is_property ? "" : nearest_key(written.name);
  const std::string hint = near.empty() ? "" : fmt::format("; is {} meant?", near);
  warnings.push_back(fmt::format("{}: unknown setting {}, it has no effect{}", written.where, written.name, hint));
}

}  // namespace

Result<> apply_zoo_setting(ZooSettings& settings, const WrittenSetting& written) {
  const auto refuse = [&](std::string_view why) {
    return fail(Code::Invalid, fmt::format("{}: {}: {}", written.where, written.name, why));
  };
  if (const std::string spelling = missing_spelling(written); !spelling.empty()) {
    return refuse(
        fmt::format("ZooKeeper ignores this spelling, and ACLs hold the names that result. Write {} to apply "
                    "the setting, or remove it",
                    spelling));
  }
  const bool is_quorum_switch = written.name.starts_with("quorum.auth.") && written.name.ends_with("Sasl");
  if (is_quorum_switch && parse_bool(written.value).value_or(true)) {
    settings.config.zookeeper.quorum_sasl = fmt::format("{}: {}", written.where, written.name);
  }
  if (read_sasl(settings.config.zookeeper, written)) return {};
  const Parsed<bool> is_tls = settings.tls.read(written.name, written.value);
  if (!is_tls) return refuse(is_tls.error());
  if (*is_tls) return {};
  if (written.name == "dataLogDir") settings.config.replaced_dirs = {std::string(written.value)};

  Parsed<void> done;
  const auto* const key = std::ranges::find(kKeys, written.name, &ZooKey::name);
  if (written.name.starts_with("server.") && !written.is_property) {
    done = read_server(settings, written);
  } else if (key != std::end(kKeys) && (key->property || !written.is_property)) {
    done = read_or_switch_off(*key, settings, written);
  } else {
    warn_of_no_effect(settings, written);
  }
  if (!done) return refuse(fmt::format("'{}': {}", written.value, done.error()));
  return {};
}

}  // namespace witan::config
