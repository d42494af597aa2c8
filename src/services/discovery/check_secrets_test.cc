#include "services/discovery/check_secrets.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace witan::discovery {
namespace {

class CheckSecrets : public ::testing::Test {
 protected:
  registry::Check stored() const { return registry::decode_check({key_of(check_)}, seal_.value_of(check_)).value(); }

  const CheckSeal seal_{.active = true, .secret = "of the cluster"};
  registry::Check check_{.node = "n",
                         .id = "c",
                         .node_address = "10.0.0.1",
                         .name = "c",
                         .probe = {.kind = registry::CheckKind::Http,
                                   .target = "https://u:hidden-word@h/a@b?hidden=query",
                                   .headers = {{"Authorization", {"Bearer hidden-token"}}, {"Host", {"example.net"}}},
                                   .body = "hidden-body"}};
};

TEST_F(CheckSecrets, SealedValueOpensOnlyInItsCluster) {
  const std::string value = seal_.value_of(check_);
  EXPECT_FALSE(value.contains("hidden")) << value;
  EXPECT_EQ(stored().probe.target, "https://h/a@b");
  EXPECT_EQ(seal_.opened(key_of(check_), value), encode(check_));
  EXPECT_FALSE((CheckSeal{true, "of another"}.opened(key_of(check_), value)));
}

TEST_F(CheckSecrets, SealDoesNotOpenForAnotherReceiver) {
  const std::vector<void (*)(registry::Check&)> edits = {[](auto& check) { check.node = "other"; },
                                                         [](auto& check) { check.id = "other"; },
                                                         [](auto& check) { check.node_address = ""; },
                                                         [](auto& check) { check.service_id = "other"; },
                                                         [](auto& check) { check.probe.target = "https://other/"; },
                                                         [](auto& check) { check.probe.method = "TRACE"; },
                                                         [](auto& check) { check.probe.tls_server_name = "other"; },
                                                         [](auto& check) { check.probe.tls_skip_verify = true; },
                                                         [](auto& check) { check.probe.headers["Host"] = {"other"}; },
                                                         [](auto& check) { check.probe.sealed.resize(8); },
                                                         [](auto& check) { check.probe.sealed = "?"; }};
  for (const auto edit : edits) {
    registry::Check copy = stored();
    edit(copy);
    EXPECT_FALSE(seal_.opened(key_of(copy), encode(copy))) << encode(copy);
  }
}

TEST_F(CheckSecrets, OutputRepeatsNoSecret) {
  EXPECT_EQ(without_secrets(check_.probe.target + " hidden-token hidden-body hidden-word example.net", check_.probe),
            "https://h/a@b *** *** *** example.net");
}

TEST_F(CheckSecrets, InvalidUrlLosesItsSecretsAndStaysReadable) {
  for (const char* target : {"u:hidden@h", "htp://u:hid@hidden@h/", "?hidden", "hidden@"}) {
    check_.probe.target = target;
    EXPECT_FALSE(stored().probe.target.contains("hidden")) << target;
    EXPECT_EQ(seal_.opened(key_of(check_), encode(stored())), encode(check_)) << target;
  }
}

TEST_F(CheckSecrets, ResultNeitherRemovesTheSealNorExceedsTheLimit) {
  check_.deregister_after = seconds(1);
  std::vector<bool> seen;
  for (size_t size = 48'700; size < 49'000; size += 7) {
    check_.probe.body.assign(size, 'b');
    check_.status = registry::Status::Passing;
    check_.output.clear();
    seen.push_back(seal_.sealed(check_).has_value());
    check_.status = registry::Status::Critical;
    check_.has_passed = true;
    check_.output.assign(registry::kMaxOutput, 'o');
    EXPECT_EQ(stored().probe.body.empty(), seen.back()) << size;
  }
  EXPECT_TRUE(seen.front() && !seen.back());
}

}  // namespace
}  // namespace witan::discovery
