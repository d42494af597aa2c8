// Tests of CertificateNetwork, with certificates of make_certificate().

#include "foundation/os/certificate_network.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/env/testing/fake_socket.h"
#include "foundation/env/testing/test_loop.h"
#include "foundation/os/authority.h"
#include "foundation/os/handshakes.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "foundation/os/tls_client.h"
#include "foundation/os/tls_network.h"

namespace witan::os::certificate_network_test {

using testing::ElementsAre;
using testing::HasSubstr;
using Kind = CertificateRequest::Kind;

constexpr int64_t kDay_ms = int64_t{86'400} * 1000;

struct End final : env::ConnectionHandler {
  explicit End(std::unique_ptr<env::Connection> made) : connection(std::move(made)) { connection->start(*this); }

  void send(std::string_view text) const {
    Chain bytes;
    bytes.append(text);
    connection->write(std::move(bytes));
  }
  void on_bytes(std::string_view bytes) override { received += bytes; }
  bool on_input_ended() override {
    input_ended = true;
    return stays_half_open;
  }
  void on_closed(std::string_view) override { closed = true; }

  std::unique_ptr<env::Connection> connection;
  std::string received;
  bool stays_half_open = false;
  bool input_ended = false;
  bool closed = false;
};

struct Lines final : LogSink {
  bool enabled(LogLevel) const override { return true; }
  void write(LogLevel, std::string_view, std::string_view message) override { text.append(message).push_back('\n'); }

  std::string text;
};

class CertificateNetworkTest : public testing::Test {
 public:
  CertificateNetworkTest() {
    directory = std::filesystem::temp_directory_path() / "witan-tls-XXXXXX";
    EXPECT_NE(::mkdtemp(directory.data()), nullptr);
    const WallTime now = loop.wall();
    authority =
        make_certificate({Kind::Authority, "ca", {}, {now.ms - 9 * kDay_ms}, {now.ms + 9 * kDay_ms}}, nullptr).value();
    write("ca.pem", authority.certificate);
    revoke({});
    issue(Kind::Member, "n1");
    issue(Kind::Member, "n2");
    issue(Kind::Client, "alice");
    policy.client_certificates = ClientCertificates::Required;
    policy.log = Logger(&log, "tls");
  }
  ~CertificateNetworkTest() override { std::filesystem::remove_all(directory); }

  void write(const std::string& name, const std::string& text) const { std::ofstream(directory + '/' + name) << text; }
  std::string issue(Kind kind, const std::string& name, int64_t days = 1) {
    const int64_t now_ms = loop.wall().ms;
    const CertifiedKey made =
        make_certificate({kind, name, {"127.0.0.1"}, {now_ms - 2 * kDay_ms}, {now_ms + days * kDay_ms}}, &authority)
            .value();
    write(name + ".pem", made.certificate + made.key);
    return made.certificate;
  }
  void revoke(const std::vector<std::string>& certificates) {
    write("ca.crl", make_revocation_list(authority, "", certificates, loop.wall()).value());
  }
  CertificateFiles files_of(const std::string& name) const {
    const std::string own = name.empty() ? "" : directory + '/' + name + ".pem";
    return {directory + "/ca.pem", own, own, directory + "/ca.crl"};
  }

  void listen(std::vector<ClusterKey> keys = {}) {
    credentials = TlsCredentials::load(files_of("n1"), TlsUse::Server, std::move(keys)).value();
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&loop, [this](auto connection) { accepted.emplace_back(std::move(connection)); }});
    listener = CertificateNetwork(plain, credentials, policy).listen({"127.0.0.1", 0}, std::move(targets)).value();
  }
  // Returns null after an error.
  End* connect_through(env::Network& network) {
    std::optional<Result<std::unique_ptr<env::Connection>>> made;
    loop.post(
        [&] { network.connect(loop, listener->local(), seconds(20), [&](auto result) { made = std::move(result); }); });
    run_until([&] { return made.has_value(); });
    return made && *made ? &clients.emplace_back(std::move(**made)) : nullptr;
  }
  End* connect(const std::string& name, TlsPolicy own = {}) {
    CertificateNetwork network(plain, TlsCredentials::load(files_of(name), TlsUse::Client).value(), std::move(own));
    return connect_through(network);
  }
  // Whether bytes of the client reach the server.
  bool is_served(End* client) {
    if (client == nullptr) return false;
    const std::string text = "hello " + std::to_string(clients.size());
    client->send(text);
    const auto arrived = [&] { return !accepted.empty() && accepted.back().received.ends_with(text); };
    run_until([&] { return client->closed || arrived(); });
    return arrived();
  }
  void run_until(const std::function<bool()>& condition) {
    const Instant deadline = loop.now() + seconds(30);
    while (!condition()) {
      ASSERT_LT(loop.now(), deadline);
      loop.call_at(loop.now() + milliseconds(1), [this] { loop.stop(); });
      loop.run();
    }
  }

  std::string directory;
  CertifiedKey authority;
  Lines log;
  TlsPolicy policy;
  Network plain;
  Loop loop{"test"};
  std::shared_ptr<TlsCredentials> credentials;
  std::list<End> accepted;
  std::list<End> clients;
  std::unique_ptr<env::Listener> listener;
};

TEST_F(CertificateNetworkTest, PeerHasTheNamesOfItsCertificate) {
  policy.protocols = {"h2", "http/1.1"};
  listen();
  ASSERT_TRUE(is_served(connect("alice", {.protocols = {"http/1.1"}})));
  const env::PeerInfo& peer = accepted.back().connection->peer();
  EXPECT_TRUE(peer.encrypted);
  EXPECT_EQ(peer.common_name, "alice");
  EXPECT_EQ(peer.subject, "CN=alice");
  EXPECT_EQ(peer.alpn, "http/1.1");
  EXPECT_THAT(peer.identities, ElementsAre("alice", "127.0.0.1"));
}

TEST_F(CertificateNetworkTest, UnverifiedCertificateGivesNoName) {
  policy.client_certificates = ClientCertificates::Ignored;
  listen();
  ASSERT_TRUE(is_served(connect("alice")));
  const env::PeerInfo& peer = accepted.back().connection->peer();
  EXPECT_TRUE(peer.encrypted && peer.common_name.empty() && peer.subject.empty() && peer.identities.empty());
}

TEST_F(CertificateNetworkTest, RefusesMissingAndExpiredCertificatesWithOneLogLine) {
  issue(Kind::Client, "old", -1);
  listen();
  EXPECT_FALSE(is_served(connect("old")));
  EXPECT_FALSE(is_served(connect("")));
  EXPECT_FALSE(is_served(connect_through(plain)));
  EXPECT_THAT(log.text, HasSubstr("certificate has expired"));
  EXPECT_EQ(std::ranges::count(log.text, '\n'), 1);
}

TEST_F(CertificateNetworkTest, OnlyAllowedMemberCertificatesPassAmongMembers) {
  policy.ends = TlsPolicy::Ends::Members;
  policy.allowed_names = {"alice", "n2"};
  listen();
  EXPECT_FALSE(is_served(connect("alice")));
  EXPECT_FALSE(is_served(connect("n1")));
  EXPECT_TRUE(is_served(connect("n2")));
}

TEST_F(CertificateNetworkTest, GuestMustBeginWithThePreface) {
  policy.ends = TlsPolicy::Ends::Members;
  policy.server_name = "n1";
  policy.guest_preface = "guest ";
  listen();
  EXPECT_TRUE(is_served(connect("n1")));
  EXPECT_FALSE(is_served(connect("n2")));
  End* const guest = connect("n2");
  ASSERT_NE(guest, nullptr);
  guest->send("gue");
  guest->send("st ");
  EXPECT_TRUE(is_served(guest));
}

TEST_F(CertificateNetworkTest, AcceptsClusterKeysBesideCertificates) {
  policy.ends = TlsPolicy::Ends::Members;
  const std::string known(64, 'a');
  const std::string unknown(64, 'b');
  listen(parse_cluster_keys(known).value());
  TlsNetwork stranger(plain, parse_cluster_keys(unknown).value(), {});
  TlsNetwork member(plain, parse_cluster_keys(unknown + '\n' + known).value(), {});
  EXPECT_FALSE(is_served(connect_through(stranger)));
  EXPECT_TRUE(is_served(connect_through(member)));
  EXPECT_TRUE(is_served(connect("n2")));
  EXPECT_FALSE(is_served(connect("")));
  clients.clear();
}

TEST_F(CertificateNetworkTest, FirstBytesSelectPlainText) {
  policy.accepts_plain = true;
  listen();
  End* const client = connect_through(plain);
  ASSERT_NE(client, nullptr);
  client->send("\x16");
  const Instant later = loop.now() + milliseconds(20);
  run_until([&] { return loop.now() > later; });
  ASSERT_TRUE(is_served(client));
  EXPECT_EQ(accepted.back().received, "\x16hello 1");
  EXPECT_FALSE(accepted.back().connection->peer().encrypted);
  accepted.back().send("answer");
  run_until([&] { return client->received == "answer"; });
  EXPECT_TRUE(is_served(connect("alice")));
}

TEST_F(CertificateNetworkTest, HalfCloseFollowsAllBytes) {
  listen();
  End* const client = connect("alice");
  ASSERT_TRUE(is_served(client));
  End& server = accepted.back();
  server.stays_half_open = true;
  server.received.clear();
  server.connection->pause_reading(true);
  client->send(std::string(40'000, 'x'));
  client->connection->close_after_flush();
  server.connection->pause_reading(false);
  run_until([&] { return server.input_ended; });
  EXPECT_EQ(server.received.size(), 40'000u);
  EXPECT_FALSE(server.closed);
  server.connection->close_after_flush();
  run_until([&] { return server.closed; });
}

TEST_F(CertificateNetworkTest, RevocationEndsOpenConnections) {
  const std::string bob = issue(Kind::Client, "bob");
  listen();
  End* const revoked = connect("bob");
  ASSERT_TRUE(is_served(revoked));
  const End& server_end = accepted.back();
  End* const other = connect("alice");
  ASSERT_TRUE(is_served(other));
  EXPECT_FALSE(credentials->has_changed());
  revoke({bob});
  EXPECT_TRUE(credentials->has_changed());
  ASSERT_TRUE(credentials->reload());
  server_end.send("secret");
  run_until([&] { return revoked->closed; });
  EXPECT_EQ(revoked->received, "");
  EXPECT_FALSE(is_served(connect("bob")));
  EXPECT_TRUE(is_served(other));
}

TEST_F(CertificateNetworkTest, BadFilesKeepTheOldContents) {
  listen();
  const WallTime end = credentials->expiry().certificate.value_or(WallTime());
  EXPECT_NEAR(static_cast<double>(end.ms - loop.wall().ms), kDay_ms, 600'000);
  write("n1.pem", "damaged");
  EXPECT_FALSE(credentials->reload());
  issue(Kind::Member, "n1", -1);
  EXPECT_THAT(credentials->reload().error().message, HasSubstr("has expired"));
  write("n1.pem", "\xfe\xed\xfe\xed");
  EXPECT_THAT(credentials->reload().error().message, HasSubstr("JKS"));
  EXPECT_TRUE(is_served(connect("alice")));
  issue(Kind::Member, "n1", 3);
  ASSERT_TRUE(credentials->reload());
  EXPECT_GT(credentials->expiry().certificate, end);
}

TEST_F(CertificateNetworkTest, ClientIsServedAtEachStepOfARenewal) {
  listen();
  const auto copy = [&](const char* from, const char* to) {
    std::filesystem::copy_file(directory + from, directory + to, std::filesystem::copy_options::overwrite_existing);
  };
  copy("/alice.pem", "/alice.key");
  // The paths are relative, and the process leaves their directory.
  const std::filesystem::path before = std::filesystem::current_path();
  std::filesystem::current_path(directory);
  ClientNetwork network(plain, TlsClient::load(CertificateFiles{"ca.pem", "alice.pem", "alice.key"}, {}).value());
  std::filesystem::current_path(before);
  const auto served_name = [&] {
    return is_served(connect_through(network)) ? accepted.back().connection->peer().common_name : "";
  };
  const std::string renewed = issue(Kind::Client, "bob");
  std::filesystem::remove(directory + "/alice.pem");
  EXPECT_EQ(served_name(), "alice");
  write("alice.pem", renewed.substr(0, renewed.size() / 2));
  EXPECT_EQ(served_name(), "alice");
  write("alice.pem", renewed);
  EXPECT_EQ(served_name(), "alice");
  copy("/bob.pem", "/alice.key");
  EXPECT_EQ(served_name(), "bob");
}

TEST_F(CertificateNetworkTest, ClientReadsAChangedFileInItsDirectoryOfAuthorities) {
  listen();
  std::filesystem::create_directory(directory + "/trusted");
  write("trusted/ca.pem", issue(Kind::Client, "stranger"));
  CertificateFiles files = files_of("alice");
  files.authorities = directory + "/trusted";
  ClientNetwork network(plain, TlsClient::load(files, {}).value());
  EXPECT_FALSE(is_served(connect_through(network)));
  write("trusted/ca.pem", authority.certificate);
  EXPECT_TRUE(is_served(connect_through(network)));
}

TEST_F(CertificateNetworkTest, OldestSilentConnectionIsClosedAtTheLimit) {
  policy.max_handshakes = 1;
  policy.handshake = seconds(600);
  listen();
  for (int i = 0; i < 8; ++i) ASSERT_NE(connect_through(plain), nullptr);
  EXPECT_TRUE(is_served(connect("alice")));
  run_until([&] { return clients.front().closed; });
  EXPECT_EQ(std::ranges::count(clients, true, &End::closed), 1);
}

TEST_F(CertificateNetworkTest, SlowHandshakeIsClosed) {
  policy.handshake = milliseconds(20);
  listen();
  const End* const client = connect_through(plain);
  ASSERT_NE(client, nullptr);
  run_until([&] { return client->closed; });
  EXPECT_THAT(log.text, HasSubstr("in time"));
}

// ---- Large output

// More than the buffers of a socket take.
Blob numbered_text() {
  std::string text;
  while (text.size() < 12'000'000) text += std::to_string(text.size()) + std::string(500, ' ');
  return Blob(text);
}

TEST_F(CertificateNetworkTest, UnreadOutputStaysSharedAndTheClosingAlertFollowsIt) {
  policy.half_closes = true;
  listen();
  End* const client = connect("alice", {.half_closes = true});
  ASSERT_TRUE(is_served(client));
  client->connection->pause_reading(true);
  const End& server = accepted.back();
  const Blob answer = numbered_text();
  server.connection->write(Chain(answer));
  server.connection->close_output();
  server.send("dropped");
  run_until([&] { return server.connection->unsent() < answer.size(); });
  EXPECT_TRUE(is_served(client));
  EXPECT_TRUE(answer.is_shared());
  client->connection->pause_reading(false);
  run_until([&] { return client->input_ended || client->closed; });
  EXPECT_TRUE(client->input_ended);
  EXPECT_TRUE(client->received == answer.view());
  EXPECT_FALSE(answer.is_shared());
}

TEST_F(CertificateNetworkTest, SmallAnswerPassesALargeAnswerForManyClients) {
  policy.accepts_plain = true;
  listen();
  for (int i = 0; i < 40; ++i) ASSERT_TRUE(is_served(i % 2 == 0 ? connect_through(plain) : connect("alice")));
  const Blob large(std::string(300'000, 'x'));
  loop.post([&] {
    for (const End& end : accepted) {
      end.connection->write(&end == &accepted.back() ? Chain("small") : Chain(large));
      end.connection->close_after_flush();
    }
    loop.post([&] {
      EXPECT_EQ(accepted.back().connection->unsent(), 0u);
      const auto waits = [&](const End& end) { return end.connection->unsent() == large.size(); };
      EXPECT_GE(std::ranges::count_if(accepted, waits), 20);
      std::next(accepted.begin(), 30)->connection.reset();
    });
  });
  run_until([&] { return std::ranges::all_of(clients, &End::closed); });
  EXPECT_EQ(std::ranges::count(clients, large.view(), &End::received), 38);
}

// ---- Many handshakes, on virtual time

class HandshakesTest : public CertificateNetworkTest {
 public:
  struct Caller {
    std::shared_ptr<env::testing::Wire> at_server = std::make_shared<env::testing::Wire>();
    std::shared_ptr<env::testing::Wire> at_client = std::make_shared<env::testing::Wire>();
    std::unique_ptr<TlsStream> stream;

    bool has_answer() const { return !at_server->to_client.empty(); }
    void send() const { at_server->handler->on_bytes(std::exchange(at_client->to_client, {}).flatten()); }
    void finish() const {
      at_client->handler->on_bytes(std::exchange(at_server->to_client, {}).flatten());
      send();
    }
  };

  // Connects without a byte; send() then sends the hello.
  Caller& dial(const std::string& host) {
    Caller& caller = callers.emplace_back();
    handshakes->accept(std::make_unique<env::testing::FakeSocket>(caller.at_server, host + ":1"),
                       {.context = *server_context, .policy = rules});
    caller.stream = std::make_unique<TlsStream>(
        time, std::make_unique<env::testing::FakeSocket>(caller.at_client),
        TlsStream::Role{.context = *client_context, .is_client = true, .server_name = "127.0.0.1"});
    caller.stream->start_handshake({}, [](const Result<>& done) { EXPECT_TRUE(done); });
    return caller;
  }
  Caller& greet(const std::string& host) {
    dial(host).send();
    time.run_for(milliseconds(10));
    return callers.back();
  }

  const std::unique_ptr<const TlsContext> server_context =
      TlsContext::with_certificates(files_of("n1"), TlsUse::Server, {}).value();
  const std::unique_ptr<const TlsContext> client_context = TlsContext::trusting(authority.certificate).value();
  const std::shared_ptr<const TlsPolicy> rules = std::make_shared<TlsPolicy>(TlsPolicy{.max_handshakes = 2});
  env::testing::TestLoop time;
  int served = 0;
  const std::shared_ptr<Handshakes> handshakes = Handshakes::make({&time, [this](const auto&) { ++served; }}, rules);
  std::list<Caller> callers;
};

TEST_F(HandshakesTest, BegunHandshakesFinishAndTheWaitDoesNotCountAgainstAClient) {
  for (int i = 0; i < 18; ++i) greet("balancer");
  for (const Caller& caller : callers) {
    time.run_for(milliseconds(800));
    EXPECT_LE(std::ranges::count_if(callers, &Caller::has_answer), 2);
    ASSERT_TRUE(caller.at_server->alive && caller.has_answer());
    caller.finish();
  }
  time.run();
  EXPECT_EQ(served, 18);
}

TEST_F(HandshakesTest, SilentClientsAndAHostThatHangsDelayNoOtherHost) {
  for (int i = 0; i < 5; ++i) dial("silent" + std::to_string(i));
  for (int i = 0; i < 10; ++i) greet("hangs");
  const Caller& other = greet("other");
  EXPECT_TRUE(other.has_answer() && other.at_server->alive);
}

TEST_F(HandshakesTest, OldestHandshakeThatHangsLosesItsPlaceAfterTwoSeconds) {
  const Caller& oldest = greet("b");
  const Caller& second = greet("a");
  const Caller& gone = greet("c");
  const Caller& next = greet("d");
  gone.at_server->handler->on_closed("closed by peer");
  time.run_for(milliseconds(1900));
  EXPECT_FALSE(next.has_answer());
  time.run_for(milliseconds(200));
  EXPECT_TRUE(next.has_answer());
  EXPECT_FALSE(gone.has_answer());
  EXPECT_FALSE(oldest.at_server->alive);
  EXPECT_TRUE(second.at_server->alive);
}

}  // namespace witan::os::certificate_network_test
