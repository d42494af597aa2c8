#include "foundation/os/tls_network.h"

#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include "foundation/base/rng.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"

namespace witan::os::tls_network_test {

using env::Connection;
using testing::HasSubstr;
using Made = std::optional<Result<std::unique_ptr<Connection>>>;

const env::Address kAnyPort{.host = "127.0.0.1", .port = 0};
const std::string kOld(64, 'a');
const std::string kNew(64, 'b');

struct Recorder final : env::ConnectionHandler {
  void on_bytes(std::string_view bytes) override {
    received += bytes;
    if (after_bytes) after_bytes();
  }
  void on_drained() override { ++drained; }
  void on_closed(std::string_view reason) override { closed = reason; }

  std::string received;
  int drained = 0;
  std::string closed;
  std::function<void()> after_bytes;
};

struct LogRecorder final : LogSink {
  bool enabled(LogLevel) const override { return true; }
  void write(LogLevel, std::string_view, std::string_view message) override { lines += std::string(message) + "\n"; }
  std::string lines;
};

Chain chain(std::string_view bytes) {
  Chain out;
  out.append(bytes);
  return out;
}

// Both ends on one loop, which runs on the test's thread.
class TlsNetworkTest : public testing::Test {
 protected:
  std::unique_ptr<TlsNetwork> with_keys(const std::string& lines, TlsOptions options = {}) {
    options.log = Logger(&log_, "net");
    return std::make_unique<TlsNetwork>(plain_, parse_cluster_keys(lines).value(), std::move(options));
  }
  env::Address listen(env::Network& network) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back({.loop = &loop_, .on_accept = [this](auto made) { accepted_.push_back(std::move(made)); }});
    listener_ = network.listen(kAnyPort, std::move(targets)).value();
    return listener_->local();
  }
  // Runs the loop until `done` returns true, at most ten seconds.
  void until(const std::function<bool()>& done) {
    const Instant end = loop_.now() + seconds(10);
    std::function<void()> look = [&] {
      if (done() || loop_.now() > end) return loop_.stop();
      loop_.call_at(loop_.now() + milliseconds(1), look);
    };
    loop_.post(look);
    loop_.run();
    EXPECT_TRUE(done()) << "timed out; the log: " << log_.lines;
  }
  Result<std::unique_ptr<Connection>> connect(env::Network& network, const env::Address& to,
                                              Duration timeout = seconds(10)) {
    Made made;
    loop_.post([&] { network.connect(loop_, to, timeout, [&](auto result) { made = std::move(result); }); });
    until([&] { return made.has_value(); });
    return std::move(*made);
  }

  LogRecorder log_;
  Network plain_{{.linger = milliseconds(200)}};
  Loop loop_{"test"};
  std::vector<std::unique_ptr<Connection>> accepted_;
  std::unique_ptr<env::Listener> listener_;
};

std::string random_bytes(size_t size) {
  Rng rng(size);
  std::string out(size, '\0');
  for (char& c : out) c = static_cast<char>(rng.next());
  return out;
}

TEST_F(TlsNetworkTest, BytesArriveCompleteAndInOrderInBothDirections) {
  const auto network = with_keys(kOld);
  const auto client = connect(*network, listen(*network)).value();
  until([&] { return accepted_.size() == 1; });
  Recorder at_client;
  Recorder at_server;
  // Written before the other end starts reading, so that the bytes have already arrived.
  client->write(chain("first"));
  until([] { return true; });
  client->start(at_client);
  accepted_[0]->start(at_server);
  EXPECT_EQ(at_server.received, "") << "called within start()";
  std::string expected = "first";
  for (const size_t size : {1, 100, 16384, 16385, 5'000'000, 3}) {
    Chain pieces = chain("head");
    const Blob body{random_bytes(size)};
    pieces.append(body);
    expected += "head" + std::string(body.view());
    client->write(std::move(pieces));
    accepted_[0]->write(chain(body.view()));
  }
  EXPECT_GT(client->unsent(), 4'000'000u);
  EXPECT_LE(client->unsent(), expected.size());
  const size_t heads = std::string_view("first").size() + 6 * std::string_view("head").size();
  until([&] {
    return at_server.received.size() == expected.size() && client->unsent() == 0 &&
           at_client.received.size() == expected.size() - heads;
  });
  EXPECT_EQ(at_server.received, expected);
  EXPECT_EQ(at_client.drained, 1);
  client->write(chain("last"));
  client->close_after_flush();
  until([&] { return !at_server.closed.empty(); });
  EXPECT_TRUE(at_server.received.ends_with("last"));
}

TEST_F(TlsNetworkTest, PausedConnectionDeliversNothingUntilItResumes) {
  const auto network = with_keys(kOld);
  const auto client = connect(*network, listen(*network)).value();
  until([&] { return accepted_.size() == 1; });
  Recorder at_server;
  at_server.after_bytes = [&] { accepted_[0]->pause_reading(true); };
  accepted_[0]->start(at_server);
  const std::string bytes = random_bytes(100'000);
  client->write(chain(bytes));
  size_t pauses = 0;
  while (at_server.received.size() < bytes.size() && pauses < 100) {
    const size_t before = at_server.received.size();
    until([&] { return at_server.received.size() > before; });
    EXPECT_LE(at_server.received.size() - before, 16384u);
    ++pauses;
    accepted_[0]->pause_reading(false);
  }
  EXPECT_EQ(at_server.received, bytes);
  EXPECT_GE(pauses, 7u);
}

TEST_F(TlsNetworkTest, ConnectionMayBeDestroyedInsideOnBytes) {
  const auto network = with_keys(kOld);
  const auto client = connect(*network, listen(*network)).value();
  until([&] { return accepted_.size() == 1; });
  Recorder at_server;
  Recorder at_client;
  at_server.after_bytes = [&] { accepted_.clear(); };
  accepted_[0]->start(at_server);
  client->start(at_client);
  client->write(chain(random_bytes(100'000)));
  until([&] { return !at_client.closed.empty(); });
  EXPECT_EQ(at_server.received.size(), 16384u);
  EXPECT_EQ(at_server.closed, "");
}

TEST_F(TlsNetworkTest, DifferentKeysAreRefusedAndBothEndsReportWhy) {
  const auto server = with_keys(kOld);
  const auto client = with_keys(kNew);
  const auto made = connect(*client, listen(*server));
  ASSERT_FALSE(made);
  EXPECT_THAT(made.error().message, HasSubstr("does not know this member's cluster key"));
  EXPECT_THAT(log_.lines, HasSubstr("shows a cluster key that this member does not have"));
  EXPECT_TRUE(accepted_.empty());
}

TEST_F(TlsNetworkTest, KeysCanBeChangedOneMemberAtATime) {
  const auto before = with_keys(kOld);
  const auto between = with_keys(kOld + "\n" + kNew);
  const auto after = with_keys(kNew);
  for (const auto& [caller, called] : {std::pair(&before, &between), std::pair(&between, &before),
                                       std::pair(&between, &after), std::pair(&after, &between)}) {
    const auto made = connect(**caller, listen(**called));
    EXPECT_TRUE(made) << made.error().message;
  }
}

TEST_F(TlsNetworkTest, ConnectionsWithoutTlsAreRefusedAndBothEndsReportWhy) {
  const auto network = with_keys(kOld, {.answer_to_plain = "use a key"});
  const auto made = connect(plain_, listen(*network)).value();
  Recorder plain;
  made->start(plain);
  made->write(chain(std::string("\x60\0\0\0hello", 9)));
  until([&] { return !plain.closed.empty(); });
  EXPECT_EQ(plain.received, "use a key");
  EXPECT_THAT(log_.lines, HasSubstr("it speaks without TLS"));
  EXPECT_TRUE(accepted_.empty());

  // In the other direction, the member without a key closes the connection, or answers without TLS.
  const env::Address plain_at = listen(plain_);
  for (const std::string answer : {"", "what?"}) {
    Recorder at_server;
    at_server.after_bytes = [&] {
      accepted_[0]->write(chain(answer));
      accepted_[0]->close_after_flush();
    };
    Made outcome;
    loop_.post(
        [&] { network->connect(loop_, plain_at, seconds(10), [&](auto result) { outcome = std::move(result); }); });
    until([&] { return !accepted_.empty(); });
    accepted_[0]->start(at_server);
    until([&] { return outcome.has_value(); });
    ASSERT_FALSE(*outcome);
    EXPECT_THAT(outcome->error().message, HasSubstr("start it with the same --cluster-key-file"));
    accepted_.clear();
  }
}

// A TLS server or client that has a certificate but no cluster key.
struct CertificateEnd {
  CertificateEnd() : context(SSL_CTX_new(TLS_method())) {
    EVP_PKEY* key = EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256");
    X509* certificate = X509_new();
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1);
    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
    X509_set_pubkey(certificate, key);
    X509_sign(certificate, key, EVP_sha256());
    SSL_CTX_use_certificate(context, certificate);
    SSL_CTX_use_PrivateKey(context, key);
    X509_free(certificate);
    EVP_PKEY_free(key);
  }
  ~CertificateEnd() {
    SSL_free(ssl);
    SSL_CTX_free(context);
  }
  // Passes `bytes` to OpenSSL and returns its answer.
  std::string answer(std::string_view bytes) {
    if (ssl == nullptr) {
      ssl = SSL_new(context);
      SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
      is_client ? SSL_set_connect_state(ssl) : SSL_set_accept_state(ssl);
    }
    BIO_write(SSL_get_rbio(ssl), bytes.data(), static_cast<int>(bytes.size()));
    finished = SSL_do_handshake(ssl) == 1;
    std::string out(100'000, '\0');
    const int n = BIO_read(SSL_get_wbio(ssl), out.data(), static_cast<int>(out.size()));
    out.resize(n > 0 ? static_cast<size_t>(n) : 0);
    return out;
  }

  SSL_CTX* context;
  SSL* ssl = nullptr;
  bool is_client = false;
  bool finished = false;
};

TEST_F(TlsNetworkTest, CertificateDoesNotReplaceTheKey) {
  const auto network = with_keys(kOld);
  CertificateEnd server;
  Recorder at_server;
  size_t used = 0;
  at_server.after_bytes = [&] {
    const std::string answer = server.answer(std::string_view(at_server.received).substr(used));
    used = at_server.received.size();
    if (!answer.empty()) accepted_[0]->write(chain(answer));
  };
  const env::Address plain_at = listen(plain_);
  Made outcome;
  loop_.post([&] { network->connect(loop_, plain_at, seconds(5), [&](auto result) { outcome = std::move(result); }); });
  until([&] { return !accepted_.empty(); });
  accepted_[0]->start(at_server);
  until([&] { return outcome.has_value(); });
  EXPECT_GT(used, 0u);
  ASSERT_FALSE(*outcome);
  accepted_.clear();

  CertificateEnd client;
  client.is_client = true;
  Recorder at_client;
  const auto made = connect(plain_, listen(*network)).value();
  at_client.after_bytes = [&] { client.answer(std::exchange(at_client.received, {})); };
  made->start(at_client);
  made->write(chain(client.answer("")));
  until([&] { return !at_client.closed.empty(); });
  EXPECT_FALSE(client.finished);
  EXPECT_TRUE(accepted_.empty());
}

TEST_F(TlsNetworkTest, SilentConnectionsAreClosedAndDoNotDisplaceMembers) {
  const auto network = with_keys(kOld, {.handshake = milliseconds(500), .max_handshakes = 8});
  const env::Address address = listen(*network);
  std::vector<std::unique_ptr<Connection>> strangers;
  std::vector<std::unique_ptr<Recorder>> recorders;
  const auto closed = [&] {
    return std::ranges::count_if(recorders, [](const auto& recorder) { return !recorder->closed.empty(); });
  };
  for (int i = 0; i < 20; ++i) {
    strangers.push_back(connect(plain_, address).value());
    recorders.push_back(std::make_unique<Recorder>());
    strangers.back()->start(*recorders.back());
  }
  until([&] { return closed() >= 12; });
  const auto made = connect(*network, address);
  EXPECT_TRUE(made) << made.error().message;
  until([&] { return closed() == 20; });
  EXPECT_EQ(accepted_.size(), 1u);
  EXPECT_THAT(log_.lines, HasSubstr("refused a connection of 127.0.0.1 to the peer port"));
}

TEST_F(TlsNetworkTest, ConnectTimesOutIfTheServerIsSilent) {
  const auto network = with_keys(kOld);
  const auto made = connect(*network, listen(plain_), milliseconds(50));
  ASSERT_FALSE(made);
  EXPECT_EQ(made.error().code, Code::Timeout);
}

TEST(ClusterKey, FileThatOtherUsersCanReadOrChangeIsRefused) {
  const auto directory = std::filesystem::temp_directory_path() / ("witan-key-" + std::to_string(::getpid()));
  std::filesystem::create_directories(directory);
  const std::string path = directory / "key";
  ASSERT_TRUE(write_cluster_key(path));
  const auto again = write_cluster_key(path);
  ASSERT_FALSE(again);
  EXPECT_EQ(again.error().code, Code::Exists);
  const auto keys = read_cluster_keys(path);
  ASSERT_TRUE(keys) << keys.error().message;
  EXPECT_EQ(keys->size(), 1u);
  for (const mode_t mode : {0644, 0602, 0620}) {
    ::chmod(path.c_str(), mode);
    const auto refused = read_cluster_keys(path);
    ASSERT_FALSE(refused) << mode;
    EXPECT_THAT(refused.error().message, HasSubstr("chmod 600 " + path));
  }
  ::chmod(path.c_str(), 0440);
  EXPECT_TRUE(read_cluster_keys(path));
  std::filesystem::remove_all(directory);
}

TEST(ClusterKey, NeedsAtLeast256BitsInHexadecimal) {
  const std::string made = make_cluster_key();
  EXPECT_EQ(made.size(), 65u);
  EXPECT_NE(made, make_cluster_key());
  const auto keys = parse_cluster_keys("# ours\n\n " + made + "  \r\n" + std::string(80, 'A'));
  ASSERT_TRUE(keys) << keys.error().message;
  ASSERT_EQ(keys->size(), 2u);
  EXPECT_NE(keys->at(0).id, keys->at(1).id);
  EXPECT_NE(keys->at(0).secret, keys->at(1).secret);
  EXPECT_EQ(keys->at(1).id, parse_cluster_keys(std::string(80, 'a'))->at(0).id);
  EXPECT_THAT(parse_cluster_keys("\nabcdef").error().message, HasSubstr("line 2 is not a cluster key"));
  EXPECT_FALSE(parse_cluster_keys(std::string(63, 'a') + "g"));
  EXPECT_FALSE(parse_cluster_keys("# nothing\n"));
  std::string many;
  for (int i = 0; i < 9; ++i) many += make_cluster_key();
  EXPECT_FALSE(parse_cluster_keys(many));
}

}  // namespace witan::os::tls_network_test
