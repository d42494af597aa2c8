#include "foundation/os/tls_stream.h"

#include <strings.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <ranges>
#include <utility>

#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "foundation/base/check.h"
#include "foundation/base/openssl_pointer.h"
#include "foundation/env/tls_rejection.h"
#include "foundation/os/fork_delay.h"
#include "foundation/os/tls_advice.h"
#include "foundation/os/tls_rules.h"

namespace witan::os {
namespace {

constexpr size_t kRecord = size_t{16} << 10;  // of plain text in a record (RFC 8446, 5.1)
// There is one cipher suite, because its hash must be the hash of the pre-shared keys' sessions.
constexpr const char* kSuite = "TLS_AES_128_GCM_SHA256";
constexpr std::array<unsigned char, 2> kSuiteNumber = {0x13, 0x01};

TlsStream::Role& role_of(SSL* ssl) { return *static_cast<TlsStream::Role*>(SSL_get_app_data(ssl)); }

SSL_SESSION* session_of(SSL* ssl, const ClusterKey& key) {
  SSL_SESSION* session = SSL_SESSION_new();
  const SSL_CIPHER* suite = SSL_CIPHER_find(ssl, kSuiteNumber.data());
  CHECK(session != nullptr && suite != nullptr, "OpenSSL has no {}", kSuite);
  CHECK(SSL_SESSION_set1_master_key(session, key.secret.data(), key.secret.size()) == 1);
  CHECK(SSL_SESSION_set_cipher(session, suite) == 1);
  CHECK(SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1);
  return session;
}

int offer_key(SSL* ssl, const EVP_MD*, const unsigned char** id, size_t* size, SSL_SESSION** session) {
  const TlsStream::Role& role = role_of(ssl);
  const ClusterKey& key = role.context.keys()[role.offered];
  *id = reinterpret_cast<const unsigned char*>(key.id.data());
  *size = key.id.size();
  *session = session_of(ssl, key);
  return 1;
}

int find_key(SSL* ssl, const unsigned char* id, size_t size, SSL_SESSION** session) {
  TlsStream::Role& role = role_of(ssl);
  const std::string_view shown(reinterpret_cast<const char*>(id), size);
  const auto key = std::ranges::find(role.context.keys(), shown, &ClusterKey::id);
  *session = nullptr;
  role.unknown_key = key == role.context.keys().end();
  if (!role.unknown_key) *session = session_of(ssl, *key);
  // A server with a certificate would go on without the key, and the client would not offer its next key.
  return role.unknown_key && role.uses_certificates() ? 0 : 1;
}

// SSL_get_error() needs an empty queue of errors. ERR_clear_error() visits all slots, also those of an empty queue.
void clear_openssl_errors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

std::string openssl_error_text() {
  const unsigned long error = ERR_peek_last_error();
  const char* text = error == 0 ? nullptr : ERR_reason_error_string(error);
  return text == nullptr ? "TLS failed" : std::string("TLS: ") + text;
}

// True if the other end refused the handshake with an alert.
bool was_refused() {
  const unsigned long error = ERR_peek_last_error();
  return ERR_GET_LIB(error) == ERR_LIB_SSL && ERR_GET_REASON(error) >= SSL_AD_REASON_OFFSET;
}

// The certificate of the server must contain `name`, which is a host name or an IP address.
void demand_name(SSL* ssl, const std::string& name) {
  X509_VERIFY_PARAM* rules = SSL_get0_param(ssl);
  X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  if (X509_VERIFY_PARAM_set1_ip_asc(rules, name.c_str()) == 1) return;
  CHECK(!name.empty() && X509_VERIFY_PARAM_set1_host(rules, name.c_str(), name.size()) == 1);
  SSL_set_tlsext_host_name(ssl, name.c_str());  // lets a server choose among several certificates
}

// OpenSSL's own comparison falls back to the common name, takes ".a.test" for all names below it, and lets no
// wildcard match an underscore.
int verify_alternative_names(int valid, X509_STORE_CTX* chain) {
  if (valid == 0 || X509_STORE_CTX_get_error_depth(chain) != 0) return valid;
  auto* const ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* const names = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(X509_STORE_CTX_get0_cert(chain), NID_subject_alt_name, nullptr, nullptr));
  bool found = false;
  for (int i = 0; i < sk_GENERAL_NAME_num(names) && !found; ++i) {
    int type = 0;
    const auto* const name = static_cast<ASN1_STRING*>(GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type));
    if (type != GEN_DNS) continue;
    const std::string_view pattern(reinterpret_cast<const char*>(ASN1_STRING_get0_data(name)),
                                   ASN1_STRING_length(name));
    found = matches_host(pattern, role_of(ssl).server_name);
  }
  GENERAL_NAMES_free(names);
  if (!found) X509_STORE_CTX_set_error(chain, X509_V_ERR_HOSTNAME_MISMATCH);
  return found ? 1 : 0;
}

// Go ends a chain at every trusted certificate, accepts RSA keys of 1024 bits, and does not demand that a server
// supports secure renegotiation.
void judge_as_go(SSL* ssl, std::string name) {
  X509_VERIFY_PARAM* rules = SSL_get0_param(ssl);
  X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_PARTIAL_CHAIN);
  SSL_set_security_level(ssl, 1);
  SSL_set_options(ssl, SSL_OP_LEGACY_SERVER_CONNECT);
  if (X509_VERIFY_PARAM_set1_ip_asc(rules, name.c_str()) == 1) return;
  SSL_set_verify(ssl, SSL_get_verify_mode(ssl), verify_alternative_names);
  if (name.ends_with('.')) name.pop_back();  // RFC 6066, 3
  if (!name.empty()) SSL_set_tlsext_host_name(ssl, name.c_str());
}

void offer_protocols(SSL* ssl, const std::vector<std::string>& names) {
  std::string list;
  for (const std::string& name : names) list += static_cast<char>(name.size()) + name;
  const auto* const bytes = reinterpret_cast<const unsigned char*>(list.data());
  CHECK(SSL_set_alpn_protos(ssl, bytes, static_cast<unsigned>(list.size())) == 0);
}

// Sessions are not resumed, so that each connection is checked against the current authorities and revocations.
void prepare_server(SSL_CTX* context, bool accepts_keys) {
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);                          // saves 34 KiB for each idle connection
  CHECK(SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20") == 1);  // for TLS 1.2
  CHECK(SSL_CTX_set_ciphersuites(context,
                                 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") == 1);
  enable_protocol_choice(context);
  if (!accepts_keys) return;
  SSL_CTX_set_psk_find_session_callback(context, find_key);
  // OpenSSL needs this id for a pre-shared key on a server that verifies clients.
  CHECK(SSL_CTX_set_session_id_context(context, kSuiteNumber.data(), kSuiteNumber.size()) == 1);
}

// For a certificate without a chain, OpenSSL searches the issuer and verifies the signature in every handshake. With a
// single trusted certificate, that search always has the same result, so this function makes the search once.
void prepare_own_chain(SSL_CTX* context) {
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  X509* const own = SSL_CTX_get0_certificate(context);
  if (own == nullptr || sk_X509_OBJECT_num(X509_STORE_get0_objects(store)) != 1) return;
  const OpenSslPointer<X509_STORE_CTX, X509_STORE_CTX_free> search(X509_STORE_CTX_new());
  CHECK(X509_STORE_CTX_init(search.get(), store, own, nullptr) == 1);
  const bool is_valid = X509_verify_cert(search.get()) == 1;
  clear_openssl_errors();
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(search.get());
  if (!is_valid || sk_X509_num(chain) != 2) return;
  // A chain from the certificate's file has precedence over the extra chain.
  X509* const issuer = sk_X509_value(chain, 1);
  X509_up_ref(issuer);
  CHECK(SSL_CTX_add_extra_chain_cert(context, issuer) == 1);
}

// Says why a connection had to begin with a preface.
std::string reason_for_preface(const TlsStream::Role& role, const env::PeerInfo& peer) {
  if (role.has_linked_server) return "its certificate is trusted only for links between datacenters";
  if (peer.is_guest) return "it has no certificate, so it is no member";
  return fmt::format("its certificate lacks the name {}, so it is no member", role.policy->server_name);
}

}  // namespace

// OpenSSL's end of the connection. Received bytes are read in place.
struct TlsPipe {
  static TlsStream& stream(BIO* bio) { return *static_cast<TlsStream*>(BIO_get_data(bio)); }

  static int read(BIO* bio, char* out, int size) {
    std::string_view& in = stream(bio).in_;
    BIO_clear_retry_flags(bio);
    if (in.empty()) {
      BIO_set_retry_read(bio);
      return -1;
    }
    const size_t n = std::min(in.size(), static_cast<size_t>(size));
    std::memcpy(out, in.data(), n);
    in.remove_prefix(n);
    return static_cast<int>(n);
  }

  static int write(BIO* bio, const char* bytes, int size) {
    const std::string_view encrypted(bytes, static_cast<size_t>(size));
    if (stream(bio).encoded_ != nullptr) {
      stream(bio).encoded_->append(encrypted);
    } else if (encrypted.size() < Chain::kShareFrom) {
      stream(bio).out_.append(encrypted);
    } else {
      stream(bio).out_.append(Blob(encrypted));
    }
    return size;
  }

  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  static BIO_METHOD* make_method() {
    BIO_METHOD* method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "witan");
    CHECK(method != nullptr);
    BIO_meth_set_read(method, read);
    BIO_meth_set_write(method, write);
    BIO_meth_set_ctrl(method, control);
    return method;
  }

  static BIO* make(TlsStream& stream) {
    static BIO_METHOD* const method = make_method();
    BIO* bio = BIO_new(method);
    CHECK(bio != nullptr);
    BIO_set_data(bio, &stream);
    BIO_set_init(bio, 1);
    return bio;
  }
};

TlsContext::TlsContext(std::vector<ClusterKey> keys) : keys_(std::move(keys)), context_(SSL_CTX_new(TLS_method())) {
  CHECK(context_ != nullptr && !keys_.empty());
  CHECK(SSL_CTX_set_min_proto_version(context_, TLS1_3_VERSION) == 1);
  CHECK(SSL_CTX_set_ciphersuites(context_, kSuite) == 1);
  // Only a cluster key authenticates a connection: there are no session tickets, and no certificate is trusted.
  SSL_CTX_set_options(context_, SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(context_, 0);
  SSL_CTX_set_session_cache_mode(context_, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_psk_use_session_callback(context_, offer_key);
  SSL_CTX_set_psk_find_session_callback(context_, find_key);
}

Result<std::unique_ptr<TlsContext>> TlsContext::without_certificates(TlsUse use, std::vector<ClusterKey> keys) {
  // The detached threads of a messenger may still close connections while the process exits.
  OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr);
  ForkDelay::note_use_of_openssl();
  std::unique_ptr<TlsContext> context(new TlsContext(SSL_CTX_new(TLS_method()), std::move(keys)));
  SSL_CTX* ssl = context->get();
  if (ssl == nullptr) return fail(Code::Invalid, std::string(kUnusableOpenSsl));
  CHECK(SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION) == 1);
  SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION);
  enable_policies(ssl);
  if (use == TlsUse::Server) prepare_server(ssl, !context->keys_.empty());
  return context;
}

Result<std::unique_ptr<const TlsContext>> TlsContext::trusting(const std::string& authorities) {
  std::unique_ptr<TlsContext> context = TRY(without_certificates(TlsUse::Client, {}));
  TRY(load_authority_text(context->get(), authorities));
  return std::unique_ptr<const TlsContext>(std::move(context));
}

Result<std::unique_ptr<const TlsContext>> TlsContext::with_texts(const CertificateTexts& texts) {
  std::unique_ptr<TlsContext> context = TRY(without_certificates(TlsUse::Server, {}));
  enable_own_protocol(context->get());
  TRY(load_certificate_texts(context->get(), texts));
  return std::unique_ptr<const TlsContext>(std::move(context));
}

Result<std::unique_ptr<const TlsContext>> TlsContext::with_certificates(const CertificateFiles& files, TlsUse use,
                                                                        std::vector<ClusterKey> keys) {
  std::unique_ptr<TlsContext> context = TRY(without_certificates(use, std::move(keys)));
  TRY(load_certificate_files(context->get(), files, use));
  if (use == TlsUse::Server) prepare_own_chain(context->get());
  if (!files.revocations.empty()) context->revocations_ = TRY(Revocations::read(files.revocations, files.rules));
  context->rules_ = files.rules;
  return std::unique_ptr<const TlsContext>(std::move(context));
}

TlsContext::~TlsContext() {
  const ForkDelay delay;
  SSL_CTX_free(context_);
}

TlsStream::TlsStream(env::Loop& loop, std::unique_ptr<env::Connection> below, Role role)
    : loop_(loop), role_(std::move(role)), below_(std::move(below)), lazy_(dynamic_cast<LazyOutput*>(below_.get())),
      peer_(below_->peer()) {}

void TlsStream::make_ssl() {
  ssl_ = SSL_new(role_.context.get());
  CHECK(ssl_ != nullptr);
  SSL_set_app_data(ssl_, &role_);
  BIO* pipe = TlsPipe::make(*this);
  SSL_set_bio(ssl_, pipe, pipe);
  if (role_.is_client) {
    SSL_set_verify(ssl_, role_.verify ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, nullptr);
    if (uses_certificates() && (role_.policy == nullptr || role_.policy->ends == TlsPolicy::Ends::ClientAndServer)) {
      role_.judges_as_go ? judge_as_go(ssl_, role_.server_name) : demand_name(ssl_, role_.server_name);
    }
    if (uses_certificates() && !role_.protocol.empty())
      offer_protocols(ssl_, role_.policy != nullptr ? role_.policy->protocols : std::vector{role_.protocol});
    SSL_set_connect_state(ssl_);
  } else {
    SSL_set_accept_state(ssl_);
  }
  if (role_.policy != nullptr) apply_policy(ssl_);
}

TlsStream::~TlsStream() {
  if (destroyed_ != nullptr) *destroyed_ = true;
  const ForkDelay delay;  // a stream may end after its loop
  SSL_free(ssl_);
}

// ---- The handshake

void TlsStream::start_handshake(std::string_view answer_to_plain, Function<void(Result<>)> done) {
  answer_to_plain_ = answer_to_plain;
  handshake_done_ = std::move(done);
  below_->start(*this);
  // The server waits for the client's first bytes.
  if (role_.is_client) advance_handshake();
}

void TlsStream::hold_handshake(Task on_hello) {
  is_held_ = true;
  on_hello_ = std::move(on_hello);
}

// Reading continues after a hello of a usual size, so that a client that gives up costs no handshake.
void TlsStream::hold_input() {
  constexpr size_t kUsualHello = size_t{4} << 10;
  unread_ = std::exchange(in_, {});
  if (unread_.size() >= kUsualHello) below_->pause_reading(true);
  if (on_hello_) std::exchange(on_hello_, nullptr)();
}

void TlsStream::release_handshake() {
  CHECK(is_held_ && state_ == State::Handshake);
  is_held_ = false;
  below_->pause_reading(false);
  const std::string hello = std::exchange(unread_, {});
  in_ = hello;
  advance_handshake();
  in_ = {};
}

void TlsStream::advance_handshake() {
  if (is_held_) return hold_input();
  if (ssl_ == nullptr) make_ssl();
  clear_openssl_errors();
  const int result = SSL_do_handshake(ssl_);
  const int error = result == 1 ? SSL_ERROR_NONE : SSL_get_error(ssl_, result);
  flush();
  if (error == SSL_ERROR_WANT_READ) return;
  if (role_.unknown_key) {
    return fail_handshake(Code::Refused,
                          "it shows a cluster key that this member does not have: " + std::string(env::kNoCommonKey));
  }
  if (error != SSL_ERROR_NONE) {
    if (uses_certificates()) {
      return fail_handshake(Code::Unavailable, with_tls_advice(certificate_error(), ssl_, role_));
    }
    if (!was_refused()) return fail_handshake(Code::Unavailable, openssl_error_text());
    return fail_handshake(Code::Refused,
                          "it does not know this member's cluster key: " + std::string(env::kNoCommonKey));
  }
  // OpenSSL reports a session as reused if the pre-shared key was proven. Otherwise the other end has only a
  // certificate.
  if (!uses_certificates() && SSL_session_reused(ssl_) != 1) {
    return fail_handshake(Code::Refused, "it did not prove that it knows the key");
  }
  peer_ = describe_peer(ssl_, std::move(peer_));
  if (role_.policy != nullptr && !role_.policy->names_users) peer_.common_name.clear();
  if (role_.has_own_protocol && SSL_version(ssl_) == TLS1_3_VERSION) peer_.alpn = role_.policy->own_protocol;
  if (role_.has_linked_server) missing_preface_ = role_.policy->link_preface;
  const bool has_key = SSL_session_reused(ssl_) == 1;
  if (is_certified_server() && !has_key && !role_.policy->guest_preface.empty()) {
    const std::string& name = role_.policy->server_name;
    peer_.is_guest = SSL_get0_peer_certificate(ssl_) == nullptr;
    if (peer_.is_guest || (!name.empty() && !has_certified_name(peer_, name)))
      missing_preface_ = role_.policy->guest_preface;
  }
  open();
}

void TlsStream::open() {
  state_ = State::Open;
  below_->pause_reading(true);
  unread_ = in_;
  in_ = {};
  std::exchange(handshake_done_, nullptr)({});
}

std::string TlsStream::certificate_error() const {
  const long verdict = SSL_get_verify_result(ssl_);
  if (verdict == X509_V_ERR_APPLICATION_VERIFICATION) return "its certificate has none of the allowed names";
  if (!role_.is_client && verdict != X509_V_OK) {
    return fmt::format("its certificate is not valid: {}", X509_verify_cert_error_string(verdict));
  }
  if (role_.verify && verdict != X509_V_OK) {
    return fmt::format("its certificate is not valid for {}: {}", role_.server_name,
                       X509_verify_cert_error_string(verdict));
  }
  return was_refused()
             ? fmt::format("it refused this {} ({})", role_.is_client ? "client" : "server", openssl_error_text())
             : openssl_error_text();
}

// TLS begins with a handshake record (0x16) or an alert (0x15), followed by 0x03. Members without TLS begin with the
// length of a greeting, little-endian. The bytes 0x16 0x03 would be a length of 790, which no greeting has.
bool TlsStream::is_plain(std::string_view bytes) const {
  const bool record = bytes[0] == 0x16 || (role_.is_client && bytes[0] == 0x15);
  return !record || (bytes.size() > 1 && bytes[1] != 0x03);
}

void TlsStream::fail_handshake(Code code, std::string why) {
  state_ = State::Ended;
  below_->close_after_flush();
  std::exchange(handshake_done_, nullptr)(fail(code, std::move(why)));
}

// ---- Reading

void TlsStream::on_bytes(std::string_view bytes) {
  if (state_ == State::Ended) return;
  if (bytes.size() > role_.input_left) return on_closed("the peer sent too many bytes");
  role_.input_left -= bytes.size();
  has_received_ = true;
  if (close_if_revoked()) return;
  const std::string before = std::exchange(unread_, {});
  const std::string joined = before.empty() ? std::string() : before + std::string(bytes);
  in_ = before.empty() ? bytes : std::string_view(joined);
  if (state_ != State::Handshake) return deliver();
  speaks_tls_ ? advance_handshake() : on_first_bytes();
}

void TlsStream::on_first_bytes() {
  const bool accepts_plain = is_certified_server() && role_.policy->accepts_plain;
  if (!is_plain(in_)) {
    speaks_tls_ = in_.size() > 1 || !accepts_plain;
    if (speaks_tls_) return advance_handshake();
    unread_ = std::exchange(in_, {});  // the second byte decides
    return;
  }
  if (accepts_plain) return open();
  Chain answer;
  answer.append(answer_to_plain_);
  if (!answer.empty()) below_->write(std::move(answer));
  if (role_.is_client_of_files()) {
    return fail_handshake(Code::Unavailable,
                          env::tls_rejection("it speaks without TLS: use http://", "give the server a certificate"));
  }
  const bool among_members = role_.policy != nullptr && role_.policy->ends == TlsPolicy::Ends::Members;
  const std::string_view advice = !uses_certificates()
                                      ? ": it has no cluster key; start it with the same --cluster-key-file"
                                  : among_members   ? ": it has no certificate for members"
                                  : role_.is_client ? ": use http://"
                                                    : ", which this port requires";
  fail_handshake(Code::Unavailable, fmt::format("it speaks without TLS{}", advice));
}

// May destroy this object, so callers must return right after the call.
void TlsStream::deliver() {
  std::array<char, kRecord> plain;
  // OpenSSL does not read ahead, and `plain` takes a whole record. So without input, OpenSSL has nothing to deliver.
  while (!in_.empty() && !paused_ && handler_ != nullptr && state_ == State::Open) {
    if (ssl_ == nullptr) {
      if (!deliver_plain(std::exchange(in_, {}))) return;
      continue;
    }
    size_t n = 0;
    clear_openssl_errors();
    if (SSL_read_ex(ssl_, plain.data(), plain.size(), &n) != 1) {
      const int error = SSL_get_error(ssl_, 0);
      input_ended_ = input_ended_ || (error == SSL_ERROR_ZERO_RETURN && stays_half_open());
      if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_ZERO_RETURN) break;  // on_closed follows
      in_ = {};
      return end(with_tls_advice(openssl_error_text(), ssl_, role_));
    }
    if (!deliver_plain({plain.data(), n})) return;
  }
  if (paused_) unread_ = in_;
  in_ = {};
  flush();  // OpenSSL may have to answer a key update
  report_input_end();
}

// Returns false if this object may have been destroyed.
bool TlsStream::deliver_plain(std::string_view bytes) {
  if (!missing_preface_.empty()) {
    const std::string_view begin = bytes.substr(0, missing_preface_.size());
    if (!missing_preface_.starts_with(begin)) {
      in_ = {};
      end(reason_for_preface(role_, peer_));
      return false;
    }
    missing_preface_.remove_prefix(begin.size());
  }
  bool destroyed = false;
  destroyed_ = &destroyed;
  handler_->on_bytes(bytes);
  if (!destroyed) destroyed_ = nullptr;
  return !destroyed;
}

// The handler of a connection that stays half open first receives all earlier bytes.
bool TlsStream::on_input_ended() {
  if (!stays_half_open() || state_ != State::Open) return false;
  input_ended_ = true;
  report_input_end();
  return true;
}

// May destroy this object, so callers must return right after the call.
void TlsStream::report_input_end() {
  if (!input_ended_ || !unread_.empty() || handler_ == nullptr || state_ != State::Open) return;
  if (std::exchange(input_end_reported_, true)) return;
  if (half_closes() && (SSL_get_shutdown(ssl_) & SSL_RECEIVED_SHUTDOWN) == 0) return end("aborted by peer");
  const auto alive = guard_.watch();
  const bool continues = handler_->on_input_ended();
  if (!alive.expired() && !continues) close_after_flush();
}

bool TlsStream::close_if_revoked() {
  if (role_.credentials == nullptr || state_ != State::Open || ssl_ == nullptr) return false;
  const uint64_t generation = role_.credentials->generation();
  if (std::exchange(role_.generation, generation) == generation) return false;
  if (!is_peer_revoked(ssl_, role_.credentials->context()->revocations())) return false;
  role_.policy->log.warn("closed the connection with {}, because its certificate was revoked", peer_.remote);
  close_after_flush();
  return true;
}

void TlsStream::start(env::ConnectionHandler& handler) {
  CHECK(handler_ == nullptr, "a connection is started twice");
  handler_ = &handler;
  pause_reading(false);
}

void TlsStream::pause_reading(bool paused) {
  paused_ = paused;
  if (paused) return below_->pause_reading(true);
  if (handler_ == nullptr) return;
  if (state_ == State::Open && unread_.empty() && !input_ended_) return below_->pause_reading(false);
  // Bytes in unread_ are delivered first, but not within this call.
  loop_.post(guard_.wrap([this] { resume(); }));
}

void TlsStream::resume() {
  if (paused_ || handler_ == nullptr) return;
  if (state_ == State::Ended) return end(end_reason_);
  below_->pause_reading(false);
  const std::string rest = std::exchange(unread_, {});
  in_ = rest;
  deliver();
}

// ---- Writing

void TlsStream::write(Chain&& bytes) {
  if (state_ != State::Open || output_ended_ || bytes.empty() || close_if_revoked()) return;
  unsent_plain_ = (below_->unsent() == 0 ? 0 : unsent_plain_) + bytes.size();
  if (ssl_ == nullptr) return below_->write(std::move(bytes));
  if (lazy_ != nullptr) {
    const bool is_open = lazy_->announce(*this, bytes.size());
    if (is_open) plain_.append(std::move(bytes));
    return;
  }
  plain_.append(std::move(bytes));
  std::string records;
  encode(plain_.size(), records);
  out_.append(records);
  flush();
}

void TlsStream::encode(size_t bytes, std::string& out) {
  encoded_ = &out;
  bool is_intact = true;
  while (bytes > 0 && is_intact) {
    const size_t size = cut_at_packet_end(std::min(bytes, kRecord));
    is_intact = encrypt_record(size);
    bytes -= size;
  }
  if (is_intact && plain_.empty() && output_ended_) SSL_shutdown(ssl_);
  encoded_ = nullptr;
  if (plain_.empty()) plain_ = Chain();  // an idle connection keeps no buffer
  if (is_intact) return;
  // Writing to memory cannot fail, so the connection is broken. No later record may follow the gap. on_closed reports
  // the end.
  plain_.consume(bytes);
  SSL_set_shutdown(ssl_, SSL_SENT_SHUTDOWN);
  if (state_ == State::Open) state_ = State::Closing;
  below_->close_after_flush();
}

// Text in the place of a packet, such as the answer to a four-letter word, counts as the start of a very long packet.
size_t TlsStream::cut_at_packet_end(size_t size) {
  constexpr size_t kLengthBytes = 4;
  if (role_.policy == nullptr || !role_.policy->has_record_per_packet) return size;
  if (rest_of_packet_ == 0) {
    thread_local std::vector<std::string_view> pieces;
    plain_.peek(pieces, kLengthBytes);
    size_t length = 0;
    for (const char byte : pieces | std::views::join | std::views::take(kLengthBytes)) {
      length = (length << 8) | static_cast<uint8_t>(byte);
    }
    rest_of_packet_ = kLengthBytes + length;
  }
  size = std::min(size, rest_of_packet_);
  rest_of_packet_ -= size;
  return size;
}

// Small pieces are copied into a common record; large pieces are encrypted in place.
bool TlsStream::encrypt_record(size_t size) {
  thread_local std::vector<std::string_view> first;
  size_t written = 0;
  clear_openssl_errors();
  plain_.peek(first, 1);
  if (first.front().size() >= size) {
    const int result = SSL_write_ex(ssl_, first.front().data(), size, &written);
    plain_.consume(size);
    return result == 1;
  }
  std::array<char, kRecord> record;
  for (size_t filled = 0; filled < size;) {
    plain_.peek(first, 1);
    const size_t copied = first.front().copy(record.data() + filled, size - filled);
    plain_.consume(copied);
    filled += copied;
  }
  return SSL_write_ex(ssl_, record.data(), size, &written) == 1;
}

void TlsStream::flush() {
  if (!out_.empty()) below_->write(std::exchange(out_, Chain()));
}

// Encryption adds bytes, so the result is limited to what the caller has written.
size_t TlsStream::unsent() const { return std::min(below_->unsent(), unsent_plain_); }

void TlsStream::on_drained() {
  if (handler_ != nullptr) handler_->on_drained();
}

// ---- Ending

void TlsStream::send_closing_alert() {
  clear_openssl_errors();
  if (ssl_ == nullptr || output_ended_) return;
  output_ended_ = true;
  if (plain_.empty()) SSL_shutdown(ssl_);  // otherwise encode() adds the alert
  flush();
}

void TlsStream::close_after_flush() {
  if (state_ != State::Open) return;
  state_ = State::Closing;
  send_closing_alert();
  below_->close_after_flush();
}

void TlsStream::close_output() {
  if (!half_closes()) return close_after_flush();
  if (state_ != State::Open) return;
  send_closing_alert();
  below_->close_output();
}

void TlsStream::on_closed(std::string_view reason) {
  if (state_ == State::Handshake) {
    // etcd's plain port closes the connection without an answer. So does a proxy whose servers are down.
    if (role_.is_client_of_files() && !has_received_) {
      return fail_handshake(
          Code::Unavailable,
          fmt::format("the connection ended during the TLS handshake: {}; a port without TLS needs http://", reason));
    }
    const bool explained = has_received_ || uses_certificates();
    return fail_handshake(Code::Unavailable,
                          explained
                              ? fmt::format("the connection ended during the TLS handshake: {}", reason)
                              : fmt::format("it ended the connection when TLS began ({}): if it has no cluster key, "
                                            "start it with the same --cluster-key-file",
                                            reason));
  }
  end(reason);
}

void TlsStream::end(std::string_view reason) {
  if (state_ == State::Open) below_->close_after_flush();
  state_ = State::Ended;
  end_reason_ = reason;
  env::ConnectionHandler* handler = std::exchange(handler_, nullptr);
  if (handler == nullptr) return;
  // The handler may destroy this connection, and end_reason_ with it.
  const std::string text = end_reason_;
  handler->on_closed(text);
}

}  // namespace witan::os
