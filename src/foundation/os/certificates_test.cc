// Tests of TlsClient.

#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "foundation/os/tls_client.h"

namespace witan::os::certificates_test {

using testing::HasSubstr;

// Writes a new certificate for 127.0.0.1, signed by itself, and its key.
void write_certificate(const std::string& certificate_file, const std::string& key_file) {
  EVP_PKEY* key = EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256");
  X509* certificate = X509_new();
  X509_set_version(certificate, 2);
  ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1);
  X509_gmtime_adj(X509_getm_notBefore(certificate), -3600);
  X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
  X509_set_pubkey(certificate, key);
  X509_NAME* name = X509_get_subject_name(certificate);
  const std::string common_name = "witan test";
  X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, reinterpret_cast<const unsigned char*>(common_name.c_str()), -1,
                             -1, 0);
  X509_set_issuer_name(certificate, name);
  X509V3_CTX context;
  X509V3_set_ctx(&context, certificate, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* names = X509V3_EXT_conf_nid(nullptr, &context, NID_subject_alt_name, "IP:127.0.0.1");
  ASSERT_NE(names, nullptr);
  X509_add_ext(certificate, names, -1);
  X509_EXTENSION_free(names);
  ASSERT_GT(X509_sign(certificate, key, EVP_sha256()), 0);
  std::FILE* file = std::fopen(certificate_file.c_str(), "w");
  PEM_write_X509(file, certificate);
  std::fclose(file);
  file = std::fopen(key_file.c_str(), "w");
  PEM_write_PrivateKey(file, key, nullptr, nullptr, 0, nullptr, nullptr);
  std::fclose(file);
  X509_free(certificate);
  EVP_PKEY_free(key);
}

// The server's end of a connection. Returns all bytes to the client.
class EchoEnd final : public env::ConnectionHandler {
 public:
  EchoEnd(SSL_CTX* context, std::unique_ptr<env::Connection> connection)
      : connection_(std::move(connection)), ssl_(SSL_new(context)) {
    SSL_set_bio(ssl_, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_accept_state(ssl_);
    connection_->start(*this);
  }
  ~EchoEnd() override { SSL_free(ssl_); }
  EchoEnd(const EchoEnd&) = delete;
  EchoEnd& operator=(const EchoEnd&) = delete;

  bool client_has_certificate() const { return SSL_get0_peer_certificate(ssl_) != nullptr; }

 private:
  void on_bytes(std::string_view bytes) override {
    BIO_write(SSL_get_rbio(ssl_), bytes.data(), static_cast<int>(bytes.size()));
    char buffer[4096];
    int size = 0;
    while ((size = SSL_read(ssl_, buffer, sizeof(buffer))) > 0) SSL_write(ssl_, buffer, size);
    while ((size = BIO_read(SSL_get_wbio(ssl_), buffer, sizeof(buffer))) > 0) {
      Chain out;
      out.append(std::string_view(buffer, static_cast<size_t>(size)));
      connection_->write(std::move(out));
    }
  }
  void on_closed(std::string_view) override {}

  std::unique_ptr<env::Connection> connection_;
  SSL* ssl_;
};

struct Received final : env::ConnectionHandler {
  void on_bytes(std::string_view bytes) override { text += bytes; }
  void on_closed(std::string_view) override {}
  std::string text;
};

class CertificatesTest : public testing::Test {
 protected:
  using Connected = Result<std::unique_ptr<env::Connection>>;

  CertificatesTest() {
    std::string pattern = std::filesystem::temp_directory_path() / "witan-certificates-XXXXXX";
    EXPECT_NE(::mkdtemp(pattern.data()), nullptr);
    directory_ = pattern;
    certificate_ = directory_ + "/certificate.pem";
    key_ = directory_ + "/key.pem";
    write_certificate(certificate_, key_);
    SSL_CTX_use_certificate_file(context_, certificate_.c_str(), SSL_FILETYPE_PEM);
    SSL_CTX_use_PrivateKey_file(context_, key_.c_str(), SSL_FILETYPE_PEM);
    SSL_CTX_load_verify_file(context_, certificate_.c_str());
    SSL_CTX_set_verify(context_, SSL_VERIFY_PEER, nullptr);

    std::vector<env::AcceptTarget> targets(1);
    targets[0].loop = &loop_;
    targets[0].on_accept = [this](std::unique_ptr<env::Connection> connection) {
      if (speaks_tls_) {
        ends_.push_back(std::make_unique<EchoEnd>(context_, std::move(connection)));
      } else {
        Chain greeting;
        greeting.append(std::string_view("HTTP/1.1 400 Bad Request\r\n\r\n"));
        connection->write(std::move(greeting));
        plain_ends_.push_back(std::move(connection));
      }
    };
    listener_ = plain_.listen({.host = "127.0.0.1", .port = 0}, std::move(targets)).value();
  }
  ~CertificatesTest() override {
    std::filesystem::remove_all(directory_);
    ends_.clear();
    SSL_CTX_free(context_);
  }
  CertificatesTest(const CertificatesTest&) = delete;
  CertificatesTest& operator=(const CertificatesTest&) = delete;

  // Runs the loop until `done` returns true, at most ten seconds.
  void until(const std::function<bool()>& done) {
    const Instant end = loop_.now() + seconds(10);
    std::function<void()> look = [&] {
      if (done() || loop_.now() > end) return loop_.stop();
      loop_.call_at(loop_.now() + milliseconds(1), look);
    };
    loop_.post(look);
    loop_.run();
    EXPECT_TRUE(done()) << "timed out";
  }
  Connected connect(const CertificateFiles& files, const std::string& host = "127.0.0.1") {
    const TlsClient client = TlsClient::load_for_grpc(files).value();
    std::optional<Connected> made;
    loop_.post([&] {
      client.connect(plain_, loop_, {.host = host, .port = listener_->local().port}, seconds(10),
                     [&](Connected result) { made = std::move(result); });
    });
    until([&] { return made.has_value(); });
    return std::move(*made);
  }

  std::string directory_;
  std::string certificate_;
  std::string key_;
  SSL_CTX* context_ = SSL_CTX_new(TLS_server_method());
  bool speaks_tls_ = true;
  Network plain_{{.linger = milliseconds(200)}};
  Loop loop_{"test"};
  std::unique_ptr<env::Listener> listener_;
  std::vector<std::unique_ptr<EchoEnd>> ends_;
  std::vector<std::unique_ptr<env::Connection>> plain_ends_;
};

TEST_F(CertificatesTest, ClientSpeaksWithAServerThatProvesItsAddress) {
  for (const bool shows_certificate : {false, true}) {
    CertificateFiles files{.authorities = certificate_, .certificate = {}, .key = {}};
    if (shows_certificate) files = {.authorities = certificate_, .certificate = certificate_, .key = key_};
    const Connected connection = connect(files);
    ASSERT_TRUE(connection) << connection.error().message;
    Received received;
    (*connection)->start(received);
    const std::string sent(100'000, 'x');
    Chain out;
    out.append(sent);
    (*connection)->write(std::move(out));
    until([&] { return received.text.size() == sent.size(); });
    EXPECT_EQ(received.text, sent);
    EXPECT_EQ(ends_.back()->client_has_certificate(), shows_certificate);
  }
}

TEST_F(CertificatesTest, ServerWithAnotherNameIsRefused) {
  const Connected connection = connect({.authorities = certificate_, .certificate = {}, .key = {}}, "localhost");
  ASSERT_FALSE(connection);
  EXPECT_EQ(connection.error().code, Code::Unavailable);
  EXPECT_THAT(connection.error().message, HasSubstr("its certificate is not valid for localhost"));
}

TEST_F(CertificatesTest, ServerWithoutAKnownAuthorityIsRefused) {
  const Connected connection = connect({});
  ASSERT_FALSE(connection);
  EXPECT_THAT(connection.error().message, HasSubstr("its certificate is not valid for 127.0.0.1"));
}

TEST_F(CertificatesTest, ServerWithoutTlsIsReported) {
  speaks_tls_ = false;
  const Connected connection = connect({.authorities = certificate_, .certificate = {}, .key = {}});
  ASSERT_FALSE(connection);
  EXPECT_THAT(connection.error().message, HasSubstr("it speaks without TLS: use http://"));
}

TEST_F(CertificatesTest, UnusableFilesAreNamed) {
  const auto error = [&](const CertificateFiles& files) {
    const auto network = TlsClient::load_for_grpc(files);
    EXPECT_FALSE(network);
    return network ? Error{} : network.error();
  };
  const std::string other = directory_ + "/other.pem";
  write_certificate(directory_ + "/unused.pem", other);
  EXPECT_EQ(error({.authorities = "/nowhere.pem", .certificate = {}, .key = {}}).code, Code::Invalid);
  EXPECT_THAT(error({.authorities = "/nowhere.pem", .certificate = {}, .key = {}}).message,
              HasSubstr("/nowhere.pem' as the file with the certificates of authorities: No such file"));
  EXPECT_THAT(error({.authorities = {}, .certificate = key_, .key = key_}).message, HasSubstr("client's certificate"));
  EXPECT_THAT(error({.authorities = {}, .certificate = certificate_, .key = other}).message, HasSubstr(other));
}

}  // namespace witan::os::certificates_test
