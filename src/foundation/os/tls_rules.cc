#include "foundation/os/tls_rules.h"

#include <arpa/inet.h>
#include <strings.h>

#include <algorithm>
#include <array>
#include <string>

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "foundation/base/check.h"
#include "foundation/base/credential_uri.h"
#include "foundation/base/openssl_pointer.h"
#include "foundation/os/certificate_chain.h"
#include "foundation/os/java_names.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {
namespace {

TlsStream::Role& ruled_role(const SSL* ssl) { return *static_cast<TlsStream::Role*>(SSL_get_app_data(ssl)); }

// Returns an empty text for a name with NUL, which a reader could take for a shorter name.
std::string certified_text(const ASN1_STRING* name) {
  unsigned char* bytes = nullptr;
  const int size = ASN1_STRING_to_UTF8(&bytes, name);
  std::string text = size > 0 ? std::string(reinterpret_cast<const char*>(bytes), static_cast<size_t>(size)) : "";
  OPENSSL_free(bytes);
  return text.contains('\0') ? std::string() : text;
}

std::string certified_address(const ASN1_STRING* address) {
  const int size = ASN1_STRING_length(address);
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (size == 4 || size == 16) {
    ::inet_ntop(size == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(address), text.data(), text.size());
  }
  return text.data();
}

// The last of several common names counts, as in etcd.
std::string common_name_of(const X509_NAME* subject) {
  for (int i = X509_NAME_entry_count(subject) - 1; i >= 0; --i) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(subject, i);
    if (OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry)) == NID_commonName) {
      return certified_text(X509_NAME_ENTRY_get_data(entry));
    }
  }
  return {};
}

// Letters outside ASCII are not escaped.
std::string rfc2253_of(const X509_NAME* subject) {
  const OpenSslPointer<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(out.get(), subject, 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
  std::string text(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
  return text;
}

void read_certified_names(const X509* certificate, env::PeerInfo& peer) {
  peer.common_name = common_name_of(X509_get_subject_name(certificate));
  peer.subject = rfc2253_of(X509_get_subject_name(certificate));
  peer.java_subject = java_name_of(X509_get_subject_name(certificate));
  peer.identities = {peer.common_name};
  const OpenSslPointer<GENERAL_NAMES, GENERAL_NAMES_free> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const void* const value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
    const auto* const name = static_cast<const ASN1_STRING*>(value);
    if (type == GEN_DNS || type == GEN_URI || type == GEN_EMAIL) peer.identities.push_back(certified_text(name));
    if (type == GEN_IPADD) peer.identities.push_back(certified_address(name));
  }
  std::erase(peer.identities, "");
}

// Go ignores Netscape's extension, but a certificate that the extension reserves for clients must not make a member.
bool is_for_servers(X509* certificate) {
  constexpr int kServerBit = 1;
  const OpenSslPointer<ASN1_BIT_STRING, ASN1_BIT_STRING_free> types(
      static_cast<ASN1_BIT_STRING*>(X509_get_ext_d2i(certificate, NID_netscape_cert_type, nullptr, nullptr)));
  if (types != nullptr && ASN1_BIT_STRING_get_bit(types.get(), kServerBit) == 0) return false;
  return has_usage(certificate, CertificateUsage::Server);
}

bool is_valid_for_host(X509* certificate, const std::string& host) {
  constexpr unsigned kFlags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
  if (X509_check_ip_asc(certificate, host.c_str(), 0) == 1) return true;
  return !host.starts_with('.') && X509_check_host(certificate, host.data(), host.size(), kFlags, nullptr) == 1;
}

// Returns OpenSSL's code for the first rule of the policy that the certificate of the other end breaks.
int judge_certificate(X509* certificate, const TlsStream::Role& role) {
  const TlsPolicy& policy = *role.policy;
  const bool among_members = policy.ends == TlsPolicy::Ends::Members;
  if (among_members && policy.members_are_servers && !is_for_servers(certificate)) return X509_V_ERR_INVALID_PURPOSE;
  const auto fits = [&](const std::string& host) { return is_valid_for_host(certificate, host); };
  if (!policy.allowed_hosts.empty() && std::ranges::none_of(policy.allowed_hosts, fits)) {
    return X509_V_ERR_APPLICATION_VERIFICATION;
  }
  env::PeerInfo peer;
  read_certified_names(certificate, peer);
  const bool misses_revocations = among_members || policy.ends == TlsPolicy::Ends::Group;
  if (misses_revocations && std::ranges::any_of(peer.identities, is_credential_uri)) return X509_V_ERR_INVALID_PURPOSE;
  const auto has = [&](const std::string& name) { return has_certified_name(peer, name); };
  const auto is_allowed = [&](const std::string& name) {
    return policy.only_common_name ? name == peer.common_name : has(name);
  };
  if (!policy.allowed_names.empty() && std::ranges::none_of(policy.allowed_names, is_allowed)) {
    return X509_V_ERR_APPLICATION_VERIFICATION;
  }
  if (role.is_client && policy.is_server_name && std::ranges::none_of(peer.identities, policy.is_server_name)) {
    return X509_V_ERR_HOSTNAME_MISMATCH;
  }
  const bool needs_name = among_members && role.is_client && !policy.server_name.empty();
  return needs_name && !has(policy.server_name) ? X509_V_ERR_HOSTNAME_MISMATCH : X509_V_OK;
}

// `chain` is the verified chain. `sent` has the certificates of the handshake, with or without the leaf.
bool has_revoked(const STACK_OF(X509) * chain, const STACK_OF(X509) * sent, const Revocations& revocations) {
  if (sk_X509_num(chain) > 0 && revocations.contains_serial_of(sk_X509_value(chain, 0))) return true;
  for (int i = 0; i < sk_X509_num(sent); ++i) {
    if (revocations.contains_serial_of(sk_X509_value(sent, i))) return true;
  }
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    if (revocations.contains(sk_X509_value(chain, i))) return true;
  }
  return false;
}

// Verifies a client's certificate against TlsPolicy::linked_servers, and gives `chain` the verified chain. The
// operators and applications of another datacenter have certificates only for clients, and are refused.
bool verify_linked_server(X509_STORE_CTX* chain, const TlsCredentials& linked_servers) {
  X509* const certificate = X509_STORE_CTX_get0_cert(chain);
  if (!is_for_servers(certificate)) return false;
  const std::shared_ptr<const TlsContext> trust = linked_servers.context();
  const OpenSslPointer<X509_STORE_CTX, X509_STORE_CTX_free> linked(X509_STORE_CTX_new());
  CHECK(X509_STORE_CTX_init(linked.get(), SSL_CTX_get_cert_store(trust->get()), certificate,
                            X509_STORE_CTX_get0_untrusted(chain)) == 1);
  CHECK(X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(linked.get()), X509_STORE_CTX_get0_param(chain)) == 1);
  if (verify_chain(linked.get(), CertificateUsage::Client, trust->rules()) != X509_V_OK) return false;
  X509_STORE_CTX_set0_verified_chain(chain, X509_STORE_CTX_get1_chain(linked.get()));
  return true;
}

// Returns 1 if the certificate of the other end is accepted.
int verify_by_policy(X509_STORE_CTX* chain, void*) {
  auto& role =
      ruled_role(static_cast<const SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx())));
  if (role.policy == nullptr) return X509_verify_cert(chain);
  CertificateUsage usage = role.is_client ? CertificateUsage::Server : CertificateUsage::Client;
  if (role.policy->ends == TlsPolicy::Ends::Group) usage = CertificateUsage::Any;
  int verdict = verify_chain(chain, usage, role.context.rules());
  if (verdict != X509_V_OK && !role.is_client && role.policy->linked_servers != nullptr) {
    role.has_linked_server = verify_linked_server(chain, *role.policy->linked_servers);
    if (role.has_linked_server) verdict = X509_V_OK;
  }
  if (verdict == X509_V_OK &&
      has_revoked(X509_STORE_CTX_get0_chain(chain), X509_STORE_CTX_get0_untrusted(chain), role.context.revocations())) {
    verdict = X509_V_ERR_CERT_REVOKED;
  }
  if (verdict == X509_V_OK) verdict = judge_certificate(X509_STORE_CTX_get0_cert(chain), role);
  X509_STORE_CTX_set_error(chain, verdict);
  return verdict == X509_V_OK ? 1 : 0;
}

// Without a common protocol the handshake continues, because the first bytes select the protocol anyway.
int choose_protocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size, const unsigned char* offered,
                    unsigned offered_size, void*) {
  for (const std::string& name : ruled_role(ssl).policy->protocols) {
    std::string_view rest(reinterpret_cast<const char*>(offered), offered_size);
    while (!rest.empty()) {
      const std::string_view next = rest.substr(1, static_cast<unsigned char>(rest[0]));
      rest.remove_prefix(1 + next.size());
      if (next != name) continue;
      *chosen = reinterpret_cast<const unsigned char*>(next.data());
      *chosen_size = static_cast<unsigned char>(next.size());
      return SSL_TLSEXT_ERR_OK;
    }
  }
  return SSL_TLSEXT_ERR_NOACK;
}

// A server sends the extension only as the answer to the same name.
int add_own_protocol(SSL* ssl, unsigned, unsigned, const unsigned char** out, size_t* size, X509*, size_t, int*,
                     void*) {
  const TlsStream::Role& role = ruled_role(ssl);
  *out = reinterpret_cast<const unsigned char*>(role.policy->own_protocol.data());
  *size = role.policy->own_protocol.size();
  return *size > 0 && (role.is_client || role.has_own_protocol) ? 1 : 0;
}

int read_own_protocol(SSL* ssl, unsigned, unsigned, const unsigned char* in, size_t size, X509*, size_t, int*, void*) {
  auto& role = *static_cast<TlsStream::Role*>(SSL_get_app_data(ssl));
  role.has_own_protocol =
      size > 0 && role.policy->own_protocol == std::string_view(reinterpret_cast<const char*>(in), size);
  return 1;
}

int verify_mode_of(const TlsStream::Role& role) {
  if (role.is_client) return role.verify ? SSL_VERIFY_PEER : SSL_VERIFY_NONE;
  const ClientCertificates wanted = role.policy->client_certificates;
  if (wanted == ClientCertificates::Ignored) return SSL_VERIFY_NONE;
  return SSL_VERIFY_PEER | (wanted == ClientCertificates::Required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0);
}

}  // namespace

void enable_policies(SSL_CTX* context) { SSL_CTX_set_cert_verify_callback(context, verify_by_policy, nullptr); }

void enable_protocol_choice(SSL_CTX* context) { SSL_CTX_set_alpn_select_cb(context, choose_protocol, nullptr); }

void enable_own_protocol(SSL_CTX* context) {
  constexpr unsigned kExtension = 0xff57;  // in the range for private use (RFC 8446, 11)
  CHECK(SSL_CTX_add_custom_ext(context, kExtension, SSL_EXT_CLIENT_HELLO | SSL_EXT_TLS1_3_ENCRYPTED_EXTENSIONS,
                               add_own_protocol, nullptr, nullptr, read_own_protocol, nullptr) == 1);
}

void apply_policy(SSL* ssl) {
  const TlsStream::Role& role = ruled_role(ssl);
  SSL_set_verify(ssl, verify_mode_of(role), nullptr);
  CHECK(SSL_set_purpose(ssl, X509_PURPOSE_ANY) == 1);  // for verify_chain()
  if (role.policy->only_tls12) CHECK(SSL_set_max_proto_version(ssl, TLS1_2_VERSION) == 1);
  if (role.policy->only_tls13) CHECK(SSL_set_min_proto_version(ssl, TLS1_3_VERSION) == 1);
  // Without a usable suite of TLS 1.2, only TLS 1.3 remains.
  if (!role.policy->ciphers.empty() && SSL_set_cipher_list(ssl, role.policy->ciphers.c_str()) != 1) {
    CHECK(SSL_set_min_proto_version(ssl, TLS1_3_VERSION) == 1);
  }
}

env::PeerInfo describe_peer(const SSL* ssl, env::PeerInfo below) {
  below.encrypted = true;
  const unsigned char* protocol = nullptr;
  unsigned size = 0;
  SSL_get0_alpn_selected(ssl, &protocol, &size);
  if (size > 0) below.alpn.assign(reinterpret_cast<const char*>(protocol), size);
  if (ruled_role(ssl).has_linked_server) {
    below.identities = {std::string(kLinkedServer)};
    return below;
  }
  const X509* const certificate = SSL_get0_peer_certificate(ssl);
  if (certificate != nullptr && SSL_get_verify_result(ssl) == X509_V_OK) read_certified_names(certificate, below);
  return below;
}

bool has_certified_name(const env::PeerInfo& peer, std::string_view name) {
  return std::ranges::find(peer.identities, name) != peer.identities.end();
}

env::PeerInfo describe_self(const SSL_CTX* context) {
  env::PeerInfo self;
  read_certified_names(SSL_CTX_get0_certificate(context), self);
  return self;
}

bool matches_host(std::string_view pattern, std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  if (pattern.starts_with("*.") && !host.starts_with('.') && host.contains('.')) {
    pattern.remove_prefix(1);
    host.remove_prefix(host.find('.'));
  }
  return !host.empty() && pattern.size() == host.size() && ::strncasecmp(pattern.data(), host.data(), host.size()) == 0;
}

bool is_peer_revoked(const SSL* ssl, const Revocations& revocations) {
  return has_revoked(SSL_get0_verified_chain(ssl), SSL_get_peer_cert_chain(ssl), revocations);
}

}  // namespace witan::os
