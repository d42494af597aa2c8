#include "program/settings/etcd/etcd_tls.h"

#include <fmt/format.h>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "foundation/os/cipher_suites.h"

namespace witan::config {

namespace {

// The port for clients or the one for peers.
struct EtcdSide {
  std::string name;    // "client" or "peer"
  std::string prefix;  // of its flags
  bool has_tls = false;
  os::CertificateFiles& files;
  std::vector<env::Address> addresses;
};

enum class CertificateSource : uint8_t { None, Given, Automatic };

// The paths are etcd's, so that a copy of its files keeps the certificate that clients may have pinned.
Result<> use_self_signed(Config& config, const EtcdFlags& flags, const EtcdSide& side) {
  const Parsed<uint64_t> years = parse_number(flags.text("self-signed-cert-validity", "1"), 1, 200);
  if (!years) return flags.refusal("self-signed-cert-validity", years.error());
  side.files.certificate = fmt::format("{}/fixtures/{}/cert.pem", config.data_dir, side.name);
  side.files.key = fmt::format("{}/fixtures/{}/key.pem", config.data_dir, side.name);
  os::SelfSigned wanted{
      side.files.certificate, side.files.key, {"localhost", "127.0.0.1"}, std::chrono::days(365 * *years)};
  for (const env::Address& address : side.addresses) {
    if (address.host.find_first_of("/%") == std::string::npos) wanted.hosts.push_back(address.host);
  }
  config.tls.self_signed.push_back(std::move(wanted));
  config.warnings.push_back(
      fmt::format("--{}auto-tls encrypts, but verifies no {}, as in etcd", side.prefix, side.name));
  return {};
}

// The certificate for clients serves the URLs of three flags.
std::optional<std::string> flag_with_tls(const EtcdFlags& flags, const EtcdSide& side) {
  if (side.name != "client") return std::nullopt;
  for (const char* const flag : {"listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"}) {
    if (flags.text(flag).contains("s://")) return flag;
  }
  return std::nullopt;
}

Result<CertificateSource> choose_certificate(Config& config, const EtcdFlags& flags, const EtcdSide& side) {
  const std::string urls = fmt::format("listen-{}-urls", side.name);
  const bool has_file = flags.find(side.prefix + "cert-file") != nullptr;
  if (!side.has_tls) {
    if (has_file)
      config.warnings.push_back(
          fmt::format("--{}cert-file has no effect, because --{} has no https://", side.prefix, urls));
    return CertificateSource::None;
  }
  if (!has_file && !flags.is_on(side.prefix + "auto-tls")) {
    return flags.refusal(flag_with_tls(flags, side).value_or(urls),
                         fmt::format("TLS needs --{0}cert-file and --{0}key-file", side.prefix));
  }
  if (!has_file) {
    TRY(use_self_signed(config, flags, side));
    return CertificateSource::Automatic;
  }
  if (flags.find(side.name + "-cert-allowed-cn") != nullptr &&
      flags.find(side.name + "-cert-allowed-hostname") != nullptr) {
    return flags.refusal(side.name + "-cert-allowed-hostname", "allow either host names or common names, as in etcd");
  }
  for (const std::string& flag : {side.prefix + "cert-file", side.prefix + "key-file", side.prefix + "trusted-ca-file",
                                  side.name + "-crl-file"}) {
    if (flags.find(flag) != nullptr)
      TRY(apply_setting(config, *find_setting(flag), flags.text(flag), flags.where(flag)));
  }
  side.files.rules = os::CertificateRules::Etcd;
  return CertificateSource::Given;
}

void fall_back_to_system(Config& config, const EtcdSide& side) {
  if (!side.files.authorities.empty()) return;
  side.files.trusts_system = true;
  config.warnings.push_back(fmt::format(
      "every authority of this system can certify a {}, as in etcd: set --{}trusted-ca-file", side.name, side.prefix));
}

Result<> apply_client_side(Config& config, const EtcdFlags& flags, EtcdSchemes schemes) {
  ServerTls& tls = config.tls.clients;
  EtcdSide side{"client", "", schemes.secure_clients, tls.files, config.etcd.more_listen};
  if (config.etcd_listen) side.addresses.push_back(*config.etcd_listen);
  const CertificateSource source = TRY(choose_certificate(config, flags, side));
  if (source != CertificateSource::Given) return {};
  if (flags.find("client-cert-auth") != nullptr) config.tls.client_cert_auth = flags.is_on("client-cert-auth");
  if (flags.is_on("client-cert-auth")) fall_back_to_system(config, side);
  tls.allowed_names = flags.list("client-cert-allowed-cn");
  tls.allowed_hosts = flags.list("client-cert-allowed-hostname");
  if (tls.files.has_authorities() || (tls.allowed_names.empty() && tls.allowed_hosts.empty())) return {};
  return fail(Code::Invalid,
              "a list of allowed clients needs --trusted-ca-file, or else no client shows a certificate");
}

Result<> apply_peer_side(Config& config, const EtcdFlags& flags, EtcdSchemes schemes) {
  PeerTls& tls = config.tls.peers;
  tls.compared_hosts =
      flags.is_on("peer-skip-client-san-verification") ? os::ComparedHosts::Outgoing : os::ComparedHosts::All;
  tls.only_common_name = flags.find("peer-cert-allowed-cn") != nullptr;
  const EtcdSide side{"peer", "peer-", schemes.secure_peers, tls.files, {}};
  const CertificateSource source = TRY(choose_certificate(config, flags, side));
  if (source == CertificateSource::Automatic) tls.proof = PeerProof::None;
  if (source != CertificateSource::Given) return {};
  fall_back_to_system(config, side);
  tls.allowed_names = flags.list("peer-cert-allowed-cn");
  tls.allowed_hosts = flags.list("peer-cert-allowed-hostname");
  tls.outgoing_certificate = flags.text("peer-client-cert-file");
  tls.outgoing_key = flags.text("peer-client-key-file");
  if (tls.only_common_name && tls.allowed_names.empty()) return flags.refusal("peer-cert-allowed-cn", "expected names");
  if (tls.outgoing_certificate.empty() == tls.outgoing_key.empty()) return {};
  return fail(Code::Invalid, "--peer-client-cert-file and --peer-client-key-file must be set together");
}

// Go has suites with RC4 and 3DES, which no client can use here.
Result<> apply_protocols(Config& config, const EtcdFlags& flags, EtcdSchemes /*schemes*/) {
  for (const std::string_view flag : {"tls-min-version", "tls-max-version"}) {
    const std::string version = flags.text(flag, "TLS1.2");
    if (version != "TLS1.2" && version != "TLS1.3") return flags.refusal(flag, "expected TLS1.2 or TLS1.3");
  }
  std::vector<std::string> suites = flags.list("cipher-suites");
  const bool has_suites = !suites.empty();
  std::erase_if(suites, [](const std::string& suite) { return suite.contains("_RC4_") || suite.contains("_3DES_"); });
  const Result<std::string> ciphers = os::cipher_list_of(suites);
  if (!ciphers) return flags.refusal("cipher-suites", ciphers.error().message);
  TlsConfig& tls = config.tls;
  tls.clients.ciphers = tls.peers.ciphers = *ciphers;
  tls.clients.only_tls13 = tls.peers.only_tls13 =
      flags.text("tls-min-version") == "TLS1.3" || (has_suites && ciphers->empty());
  tls.clients.only_tls12 = flags.text("tls-max-version") == "TLS1.2";
  if (!tls.clients.only_tls12 || !tls.clients.only_tls13) return {};
  return flags.refusal("tls-max-version", "--tls-min-version or --cipher-suites allows only TLS 1.3");
}

// etcd applies the list only to requests without TLS.
Result<> check_host_whitelist(Config& /*config*/, const EtcdFlags& flags, EtcdSchemes schemes) {
  if (!schemes.plain_clients || flags.text("host-whitelist", "*") == "*") return {};
  return flags.refusal("host-whitelist",
                       "/metrics and /health do not check the host: use only https://, or remove the flag");
}

}  // namespace

Result<> apply_etcd_tls(Config& config, const EtcdFlags& flags, EtcdSchemes schemes) {
  for (const auto step : {apply_client_side, apply_peer_side, apply_protocols, check_host_whitelist}) {
    TRY(config.refusals.note(step(config, flags, schemes)));
  }
  return {};
}

}  // namespace witan::config
