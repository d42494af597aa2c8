// TlsStream: TLS over an existing connection, authenticated with a shared key or with certificates. Private to os.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/guard.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "foundation/os/certificate_files.h"
#include "foundation/os/cluster_key.h"
#include "foundation/os/lazy_output.h"
#include "foundation/os/revocations.h"
#include "foundation/os/tls_credentials.h"
#include "foundation/os/tls_policy.h"

struct ssl_st;
struct ssl_ctx_st;
struct bio_st;

namespace witan::os {

// The settings of connections. There are two kinds:
//   - Between members: TLS 1.3 with an external pre-shared key and ephemeral Diffie-Hellman (RFC 8446, 2.2). An end
//     without a key cannot finish the handshake. A key that leaks later does not decrypt recorded connections.
//   - With certificates: TLS 1.2 or 1.3. Such a server may accept cluster keys, too.
class TlsContext {
 public:
  // Requires: at least one key.
  explicit TlsContext(std::vector<ClusterKey> keys);
  // Errors: Invalid, naming the file that cannot be used.
  static Result<std::unique_ptr<const TlsContext>> with_certificates(const CertificateFiles& files, TlsUse use,
                                                                     std::vector<ClusterKey> keys);
  // For a client without a certificate. `authorities` is PEM. Error: Invalid.
  static Result<std::unique_ptr<const TlsContext>> trusting(const std::string& authorities);
  // For both ends. Error: Invalid.
  static Result<std::unique_ptr<const TlsContext>> with_texts(const CertificateTexts& texts);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  const std::vector<ClusterKey>& keys() const { return keys_; }
  const Revocations& revocations() const { return revocations_; }
  CertificateRules rules() const { return rules_; }
  ssl_ctx_st* get() const { return context_; }

 private:
  TlsContext(ssl_ctx_st* context, std::vector<ClusterKey> keys) : keys_(std::move(keys)), context_(context) {}
  static Result<std::unique_ptr<TlsContext>> without_certificates(TlsUse use, std::vector<ClusterKey> keys);

  const std::vector<ClusterKey> keys_;
  ssl_ctx_st* context_;
  Revocations revocations_;
  CertificateRules rules_ = CertificateRules::Go;
};

// A connection that encrypts its bytes and sends them through the connection `below`. All calls are made on the loop of
// `below`. If `below` is a LazyOutput, as every real socket is, bytes are encrypted only when they can be sent.
class TlsStream final : public env::Connection, private env::ConnectionHandler, private OutputSource {
 public:
  // State of one end during the handshake, for OpenSSL's callbacks.
  struct Role {
    const TlsContext& context;
    bool is_client = false;     // this end connected, the other one accepted
    size_t offered = 0;         // index of the key that this end offers
    bool unknown_key = false;   // the other end offered a key that this one does not have
    std::string server_name{};  // name or IP address that the server's certificate must contain
    bool verify = true;         // false: a client accepts every certificate
    // Offered by ALPN (RFC 7301), with certificates only; empty: none. gRPC servers refuse clients without "h2".
    std::string protocol = "h2";
    bool has_own_protocol = false;     // the other end has named TlsPolicy::own_protocol
    uint64_t input_left = UINT64_MAX;  // the connection ends if more encrypted bytes arrive
    bool judges_as_go = false;       // a client accepts the servers that Go's client accepts, as a probe of Consul does
    bool has_linked_server = false;  // only TlsPolicy::linked_servers trusts the certificate of the other end
    // Set together, by a CertificateNetwork:
    std::shared_ptr<const TlsPolicy> policy{};
    std::shared_ptr<const TlsCredentials> credentials{};
    std::shared_ptr<const TlsContext> owner{};  // of `context`
    uint64_t generation = 0;                    // of the credentials whose revocations were last checked

    bool uses_certificates() const { return policy != nullptr || context.keys().empty(); }
    // Whether this end is the client of a server, and has certificates from the files of a user.
    bool is_client_of_files() const {
      return is_client && policy != nullptr && policy->ends == TlsPolicy::Ends::ClientAndServer;
    }
  };

  TlsStream(env::Loop& loop, std::unique_ptr<env::Connection> below, Role role);
  ~TlsStream() override;
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  // Starts the handshake. Called once, before all other calls. Calls `done` once, from a callback of the connection
  // below, so `done` must not destroy this object. Errors: Refused if the other end does not know the key, otherwise
  // Unavailable. A client that does not speak TLS receives `answer_to_plain`.
  void start_handshake(std::string_view answer_to_plain, Function<void(Result<>)> done);
  // For a server, before start_handshake(): the first bytes of TLS only cause a call of `on_hello`. The handshake then
  // waits for release_handshake(), which must not be called after `done`.
  void hold_handshake(Task on_hello);
  void release_handshake();
  // True if the other end has sent any bytes.
  bool has_received() const { return has_received_; }

  void start(env::ConnectionHandler& handler) override;
  void write(Chain&& bytes) override;
  size_t unsent() const override;
  void pause_reading(bool paused) override;
  void close_after_flush() override;
  void close_output() override;
  const env::PeerInfo& peer() const override { return peer_; }

 private:
  friend struct TlsPipe;  // OpenSSL's end of the connection
  enum class State : uint8_t { Handshake, Open, Closing, Ended };

  void on_bytes(std::string_view bytes) override;
  void on_drained() override;
  bool on_input_ended() override;
  void on_closed(std::string_view reason) override;

  void make_ssl();
  void advance_handshake();
  // Keeps the input of a handshake that is held.
  void hold_input();
  bool uses_certificates() const { return role_.uses_certificates(); }
  bool is_certified_server() const { return role_.policy != nullptr && !role_.is_client; }
  bool half_closes() const { return role_.policy != nullptr && role_.policy->half_closes; }
  bool stays_half_open() const { return is_certified_server() || half_closes(); }
  void open();
  void send_closing_alert();
  void on_first_bytes();
  std::string certificate_error() const;
  bool is_plain(std::string_view bytes) const;
  void fail_handshake(Code code, std::string why);
  void encode(size_t bytes, std::string& out) override;
  // Returns how many of the next `size` bytes may share a record; see TlsPolicy::has_record_per_packet.
  size_t cut_at_packet_end(size_t size);
  // Encrypts the first `size` bytes of plain_ as one record, and consumes them. Returns false after an error.
  bool encrypt_record(size_t size);
  void flush();
  void resume();
  void deliver();
  bool deliver_plain(std::string_view bytes);
  void report_input_end();
  bool close_if_revoked();
  void end(std::string_view reason);

  env::Loop& loop_;
  Role role_;
  std::unique_ptr<env::Connection> below_;
  LazyOutput* const lazy_;  // below_; null if write() must encrypt at once
  env::PeerInfo peer_;
  ssl_st* ssl_ = nullptr;  // null before the handshake begins, and after a client has chosen plain text
  State state_ = State::Handshake;
  std::string_view answer_to_plain_;
  Function<void(Result<>)> handshake_done_;
  Task on_hello_;
  bool is_held_ = false;
  bool has_received_ = false;
  bool speaks_tls_ = false;           // the first bytes were those of TLS
  std::string_view missing_preface_;  // the bytes that must follow, of TlsPolicy::guest_preface
  bool input_ended_ = false;          // the other end sends no more
  bool input_end_reported_ = false;
  bool output_ended_ = false;  // the closing alert was written, or follows plain_

  env::ConnectionHandler* handler_ = nullptr;  // null before start() and after on_closed
  bool paused_ = true;                         // until start()
  std::string_view in_;                        // encrypted bytes for OpenSSL to read, during a call
  std::string unread_;                         // encrypted bytes that were not read before a pause
  Chain plain_;                                // written and not encrypted yet
  size_t rest_of_packet_ = 0;                  // at the start of plain_
  Chain out_;                                  // records of handshakes and alerts for the connection below
  std::string* encoded_ = nullptr;             // takes all records instead of out_, during encode()
  size_t unsent_plain_ = 0;                    // bytes passed to write() since below_ had nothing unsent
  std::string end_reason_;                     // for an end before start()
  bool* destroyed_ = nullptr;                  // set by the destructor while a handler is called
  Guard guard_;
};

}  // namespace witan::os
