// The expected passwords were recorded from a running ZooKeeper 3.8.0.
#include "api/zookeeper/handshake.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "api/zookeeper/testing/client_codec.h"

namespace witan::api::zookeeper {
namespace {

constexpr HandshakeState kState{
    .zxid = 10, .member = 3, .cluster = 0xc1, .shortest_timeout = 4000, .longest_timeout = 40'000};
constexpr int64_t kKnownSession = 0x1000020a5710000;

node::Outcome outcome_of(store::Reason reason, store::LeaseGrantResult granted = {}) {
  node::Done done;
  done.reply.failure.reason = reason;
  if (reason == store::Reason::None) done.reply.result = granted;
  return done;
}

TEST(HandshakeTest, NewSessionIsOpenedWithALimitedTimeout) {
  const auto step = begin_handshake({.last_zxid_seen = 10, .timeout_ms = 1}, kState);
  const auto* open = std::get_if<store::SessionOpen>(&step);
  ASSERT_NE(open, nullptr);
  EXPECT_EQ(open->member_number, 3u);
  EXPECT_EQ(open->ttl_ms, 4000);
}

TEST(HandshakeTest, KnownSessionIsAttachedWithItsPasswordOnly) {
  const auto password = session_password(kKnownSession);
  ConnectRequest request{.timeout_ms = 5000, .session_id = kKnownSession};
  request.password = std::string_view(password.data(), password.size());
  const auto step = begin_handshake(request, kState);
  const auto* attach = std::get_if<store::SessionAttach>(&step);
  ASSERT_NE(attach, nullptr);
  EXPECT_EQ(attach->id, store::LeaseId(kKnownSession));
  EXPECT_EQ(attach->ttl_ms, 5000);
  request.password = "guess";
  EXPECT_TRUE(std::holds_alternative<RefuseSession>(begin_handshake(request, kState)));
}

TEST(HandshakeTest, ClientWithANewerStateIsClosedBeforeItsPasswordIsChecked) {
  const auto step = begin_handshake({.last_zxid_seen = 11, .session_id = kKnownSession}, kState);
  const auto* closed = std::get_if<CloseConnection>(&step);
  ASSERT_NE(closed, nullptr);
  EXPECT_TRUE(closed->stale);
}

TEST(HandshakeTest, ReadOnlyMemberOpensLocalSessionsForReadOnlyClients) {
  HandshakeState state = kState;
  state.read_only = true;
  state.local_sessions = 4;
  EXPECT_TRUE(std::holds_alternative<CloseConnection>(begin_handshake({}, state)));
  const auto step = begin_handshake({.read_only = true}, state);
  const auto* session = std::get_if<Session>(&step);
  ASSERT_NE(session, nullptr);
  EXPECT_TRUE(session->read_only);
  EXPECT_EQ(static_cast<uint64_t>(session->id.value), 0xff03'0000'0000'0005);
}

TEST(HandshakeTest, MemberWithoutANumberOpensNoSession) {
  HandshakeState state = kState;
  state.member = 0;
  EXPECT_TRUE(std::holds_alternative<CloseConnection>(begin_handshake({}, state)));
}

// A client that is told that its session does not exist opens a new one, so an unknown outcome must not say so.
TEST(HandshakeTest, OnlyAnEndedSessionIsRefused) {
  EXPECT_TRUE(std::holds_alternative<RefuseSession>(finish_handshake(outcome_of(store::Reason::SessionExpired))));
  EXPECT_TRUE(std::holds_alternative<RefuseSession>(finish_handshake(outcome_of(store::Reason::LeaseNotFound))));
  EXPECT_TRUE(std::holds_alternative<CloseConnection>(finish_handshake(outcome_of(store::Reason::NoSpace))));
  EXPECT_TRUE(std::holds_alternative<CloseConnection>(finish_handshake(node::Unknown{})));
  const auto result = finish_handshake(
      outcome_of(store::Reason::None, {.id = store::LeaseId(kKnownSession), .ttl_ms = 5000, .generation = 2}));
  const auto* session = std::get_if<Session>(&result);
  ASSERT_NE(session, nullptr);
  EXPECT_EQ(session->generation, 2u);
  EXPECT_EQ(connect_response(*session, false).read_only, std::nullopt);
  EXPECT_EQ(connect_response(*session, true).read_only, false);
  EXPECT_EQ(connect_response(*session, true).password, session_password(kKnownSession));
}

std::string password_hex(int64_t session) {
  const auto password = session_password(session);
  return testing::to_hex({password.data(), password.size()});
}

TEST(HandshakeTest, SessionPasswordMatchesZooKeeper) {
  EXPECT_EQ(password_hex(0x1000020a5710000), "f537d43bde2213fc5b1822d65769ecc1");
  EXPECT_EQ(password_hex(0x1000020a5710002), "cff5df3b9e8b54727192537fb057c327");
  EXPECT_EQ(password_hex(0x1000277ce490000), "5daab61e264927b103157bc4dfecaecb");
  EXPECT_EQ(password_hex(0x100027896260006), "9e4833f4e55999fb0170f0899dc9d34d");
}

TEST(HandshakeTest, OnlyTheCompletePasswordIsAccepted) {
  constexpr int64_t kSession = 0x1000020a5710000;
  const auto right = session_password(kSession);
  const std::string_view shown(right.data(), right.size());
  EXPECT_TRUE(is_session_password(kSession, shown));
  EXPECT_FALSE(is_session_password(kSession + 1, shown));
  EXPECT_FALSE(is_session_password(kSession, shown.substr(0, 15)));
  EXPECT_FALSE(is_session_password(kSession, std::string(shown) + "x"));
  EXPECT_FALSE(is_session_password(kSession, ""));
  EXPECT_FALSE(is_session_password(kSession, std::nullopt));
}

}  // namespace
}  // namespace witan::api::zookeeper
