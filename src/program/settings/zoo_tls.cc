#include "program/settings/zoo_tls.h"

#include <algorithm>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/os/input_file.h"
#include "program/settings/go_flags.h"

namespace witan::config {
namespace {

constexpr std::string_view kZooTlsSwitches =
    "client.portUnification sslQuorum portUnification admin.forceHttps admin.portUnification admin.needClientAuth";
// These follow "ssl." or "ssl.quorum.". The contents of a store decide its type.
constexpr std::string_view kZooStoreKeys =
    "keyStore.location keyStore.password keyStore.passwordPath keyStore.type trustStore.location trustStore.password "
    "trustStore.passwordPath trustStore.type "
    "protocol enabledProtocols ciphersuites context.supplier.class authProvider";
// These follow the same prefixes. As in Java, every value except "true" is false.
constexpr std::string_view kZooChecks = "crl ocsp hostnameVerification clientHostnameVerification";
constexpr const char* kJavaTrustStore = "javax.net.ssl.trustStore";
constexpr std::string_view kX509Provider = "org.apache.zookeeper.server.auth.X509AuthenticationProvider";

bool is_listed_in(std::string_view list, std::string_view name) { return std::ranges::count(words_in(list), name) > 0; }

bool is_ssl_key(std::string_view list, std::string_view name) {
  if (!name.starts_with("ssl.")) return false;
  return is_listed_in(list, name.substr(name.starts_with("ssl.quorum.") ? 11 : 4));
}

}  // namespace

Parsed<bool> ZooTls::read(std::string_view name, std::string_view value) {
  const std::string lower = absl::AsciiStrToLower(std::string(value));
  if (name == "secureClientPort") {
    secure_port_.reset();
    if (!value.empty() && value != "0") secure_port_ = TRY(parse_port(value));
  } else if (is_listed_in(kZooTlsSwitches, name)) {
    if (!lower.empty() && !is_listed_in("true yes false no", lower)) return std::unexpected("expected true or false");
    values_[std::string(name)] = lower == "true" || lower == "yes" ? "true" : "false";
  } else if (name == "ssl.clientAuth") {
    if (!lower.empty() && !is_listed_in("none want need", lower)) return std::unexpected("expected none, want or need");
    values_[std::string(name)] = lower;
  } else if (is_ssl_key(kZooChecks, name)) {
    values_[std::string(name)] = lower;
  } else if (name == "secureClientPortAddress" || name == "authProvider.x509" || name.starts_with(kJavaTrustStore) ||
             is_ssl_key(kZooStoreKeys, name)) {
    values_[std::string(name)] = value;
  } else {
    return false;
  }
  return true;
}

std::string ZooTls::text(const std::string& name, std::string_view fallback) const {
  const auto found = values_.find(name);
  return found == values_.end() || found->second.empty() ? std::string(fallback) : found->second;
}

std::optional<env::Address> ZooTls::secure_address() const {
  if (!secure_port_) return std::nullopt;
  return env::Address{text("secureClientPortAddress", "0.0.0.0"), *secure_port_};
}

Result<std::string> ZooTls::password(const std::string& store, ReadFile& read_file) const {
  const std::string path = text(store + ".passwordPath");
  if (path.empty()) return text(store + ".password");
  const std::string bytes = TRY(read_file(path));
  const Result<std::string> contents = normalize_text(bytes);
  if (!contents) return fail(Code::Invalid, path + ": " + contents.error().message);
  return std::string(os::without_last_line_ends(*contents));
}

Result<os::CertificateFiles> ZooTls::stores(const std::string& prefix, bool needs_trust, ReadFile& read_file,
                                            os::TlsUse use) const {
  TRY(refuse_check(prefix + "context.supplier.class", ""));
  os::CertificateFiles files{.rules = os::CertificateRules::Java};
  files.certificate = files.key = text(prefix + "keyStore.location");
  if (files.key.empty() && use == os::TlsUse::Server)
    return fail(Code::Invalid, fmt::format("TLS needs {}keyStore.location", prefix));
  files.key_password = TRY(password(prefix + "keyStore", read_file));
  if (!needs_trust) return files;
  files.authorities = text(prefix + "trustStore.location");
  if (files.authorities.empty()) {
    files.authorities = text(kJavaTrustStore);
    files.authorities_password = text(fmt::format("{}Password", kJavaTrustStore));
    files.trusts_system = files.authorities.empty();
    return files;
  }
  files.authorities_password = TRY(password(prefix + "trustStore", read_file));
  return files;
}

bool ZooTls::has_only_tls13(const std::string& prefix) const {
  const std::string versions = text(prefix + "enabledProtocols", text(prefix + "protocol"));
  return versions.contains("TLSv1.3") && !versions.contains("TLSv1.2");
}

std::string ZooTls::revocation_setting(const std::string& prefix) const {
  if (is_on(prefix + "crl")) return prefix + "crl";
  return is_on(prefix + "ocsp") ? prefix + "ocsp" : "";
}

Result<> ZooTls::refuse_check(const std::string& name, std::string_view usual) const {
  if (text(name, usual) == usual) return {};
  return fail(Code::Invalid,
              fmt::format("{} is not supported, so every certificate of the trust store would be "
                          "accepted: trust only an authority for these certificates, and remove the setting",
                          name));
}

Result<> ZooTls::apply_client_ports(Config& config, ReadFile& read_file) const {
  const std::optional<env::Address> secure = secure_address();
  const bool is_unified = is_on("client.portUnification");
  const bool has_plain_port = secure != config.zookeeper.listen;
  if (!secure && !is_unified) return {};
  if (has_plain_port && text("ssl.keyStore.location").empty()) {
    config.warnings.emplace_back("secureClientPort and client.portUnification need ssl.keyStore.location: TLS is off");
    return {};
  }
  const std::string auth = text("ssl.clientAuth", "need");
  ServerTls tls{.only_tls13 = has_only_tls13("ssl."), .ciphers = known_ciphers_of(text("ssl.ciphersuites"))};
  tls.files = TRY(stores("ssl.", auth != "none", read_file));
  tls.names_users = !tls.files.trusts_system;
  if (auth != "none") {
    TRY(config.refusals.note(refuse_check("ssl.authProvider", "x509")));
    TRY(config.refusals.note(refuse_check("authProvider.x509", kX509Provider)));
    if (text("ssl.clientHostnameVerification") == "true")
      TRY(config.refusals.note(refuse_check("ssl.clientHostnameVerification", "false")));
    config.tls.needs_client_crl = revocation_setting("ssl.");
    tls.clients = auth == "need" ? os::ClientCertificates::Required : os::ClientCertificates::Optional;
  }
  if (secure) config.tls.addresses.push_back({ClientPort::ZooKeeper, *secure, tls});
  if (!has_plain_port) return {};
  config.tls.second_zookeeper = secure;
  tls.accepts_plain = true;
  if (is_unified) config.tls.addresses.push_back({ClientPort::ZooKeeper, *config.zookeeper.listen, tls});
  return {};
}

// As in ZooKeeper, the AdminServer uses the stores of the quorum.
Result<> ZooTls::apply_admin_port(Config& config, ReadFile& read_file) const {
  if (!config.zookeeper.admin_listen || (!is_on("admin.forceHttps") && !is_on("admin.portUnification"))) return {};
  if (!is_on("admin.forceHttps") && text("ssl.quorum.keyStore.location").empty()) {
    config.warnings.emplace_back("admin.portUnification needs ssl.quorum.keyStore.location: TLS is off");
    return {};
  }
  ServerTls tls{.accepts_plain = !is_on("admin.forceHttps")};
  tls.files = TRY(stores("ssl.quorum.", is_on("admin.needClientAuth"), read_file));
  if (is_on("admin.needClientAuth")) tls.clients = os::ClientCertificates::Required;
  config.tls.addresses.push_back({ClientPort::AdminServer, *config.zookeeper.admin_listen, std::move(tls)});
  return {};
}

Result<> ZooTls::apply_quorum(Config& config, ReadFile& read_file) const {
  if (!config.peer_listen || (!is_on("sslQuorum") && !is_on("portUnification"))) return {};
  if (!is_on("sslQuorum") && text("ssl.quorum.keyStore.location").empty()) {
    config.warnings.emplace_back("portUnification needs ssl.quorum.keyStore.location: TLS is off");
    return {};
  }
  PeerTls& peers = config.tls.peers;
  peers.files = TRY(stores("ssl.quorum.", true, read_file));
  peers.only_tls13 = has_only_tls13("ssl.quorum.");
  peers.ciphers = known_ciphers_of(text("ssl.quorum.ciphersuites"));
  config.tls.needs_peer_crl = revocation_setting("ssl.quorum.");
  if (text("ssl.quorum.hostnameVerification", "true") == "true") {
    const bool compares_clients = text("ssl.quorum.clientHostnameVerification", "true") == "true";
    peers.compared_hosts = compares_clients ? os::ComparedHosts::All : os::ComparedHosts::Outgoing;
  }
  if (is_on("portUnification")) peers.mode = is_on("sslQuorum") ? PeerTlsMode::Prefer : PeerTlsMode::Allow;
  return {};
}

Result<> ZooTls::apply(Config& config, const std::string& path, ReadFile& read_file) const {
  for (const auto part : {&ZooTls::apply_client_ports, &ZooTls::apply_admin_port, &ZooTls::apply_quorum}) {
    const Result<> applied = (this->*part)(config, read_file);
    if (!applied) TRY(config.refusals.note(fail(Code::Invalid, fmt::format("{}: {}", path, applied.error().message))));
  }
  const auto trusts_system = [](const SecureAddress& secure) { return secure.tls.files.trusts_system; };
  if (config.tls.peers.files.trusts_system || std::ranges::any_of(config.tls.addresses, trusts_system)) {
    config.warnings.emplace_back("without trustStore.location, every authority of this system is trusted");
  }
  return {};
}

Result<os::TlsClient> ZooTls::client(ReadFile& read_file) const {
  const bool compares_host = text("ssl.hostnameVerification", "true") == "true";
  const os::TlsPolicy policy{.ends =
                                 compares_host ? os::TlsPolicy::Ends::ClientAndServer : os::TlsPolicy::Ends::Members};
  return os::TlsClient::load(TRY(stores("ssl.", true, read_file, os::TlsUse::Client)), policy);
}

}  // namespace witan::config
