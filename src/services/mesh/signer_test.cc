#include "services/mesh/signer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::mesh {
namespace {

constexpr int64_t kHourMs = 3'600'000;

struct MeshSigner : ::testing::Test {
  MeshSigner() { rotate(Succession::Alone); }

  void rotate(Succession succession) {
    const KeyPair old = std::exchange(key, make_key_pair().value());
    ASSERT_TRUE(roots.add_root(key, now, succession, old.private_key));
    signer = {roots.active().certificate.fingerprint, roots.active().certificate};
    signer.seal(key.private_key, {"cluster"});
  }
  Result<Leaf> leaf() const { return issue_leaf({"dc1", "web", key.public_key, now}, roots, signer, {"cluster"}); }
  size_t chain_length() const {
    const std::string pem = leaf().value().certificate.pem;
    size_t count = 0;
    for (size_t at = 0; (at = pem.find("BEGIN CERTIFICATE", at + 1)) != std::string::npos;) ++count;
    return count;
  }

  WallTime now{1'800'000'000'000};
  Roots roots{"a.consul"};
  KeyPair key;
  Signer signer;
};

TEST_F(MeshSigner, KeyNeedsTheSecretsOfTheClusterAndOfTheOperator) {
  const wire::Texts old = {"old"};
  const wire::Texts both = {"new", "old"};
  signer.seal(key.private_key, {"cluster", old});
  const Signer stored = decode_signer(encode(signer)).value();
  EXPECT_EQ(stored.unseal({"cluster", both}).value(), key.private_key);
  EXPECT_TRUE(stored.needs_new_seal({"cluster", both}));
  EXPECT_FALSE(stored.needs_new_seal({"cluster", old}));
  EXPECT_FALSE(stored.unseal({"cluster"}));
  EXPECT_FALSE(stored.unseal({"other", old}));
  signer.sealed_key.back() ^= 1;
  EXPECT_FALSE(signer.unseal({"cluster", old}));
}

TEST_F(MeshSigner, LeafCarriesABridgeToEachOldRootUntilThatRetires) {
  rotate(Succession::CrossSigned);
  now.ms += kHourMs;
  rotate(Succession::CrossSigned);
  roots = decode_roots(encode(roots)).value();
  EXPECT_EQ(chain_length(), 3u);
  EXPECT_FALSE(roots.retire({now.ms + 142 * kHourMs}));
  EXPECT_TRUE(roots.retire({now.ms + 143 * kHourMs}));
  EXPECT_EQ(chain_length(), 2u);
  EXPECT_TRUE(roots.retire({now.ms + 9999 * kHourMs}));
  EXPECT_EQ(chain_length(), 1u);
  rotate(Succession::Unsigned);
  EXPECT_EQ(std::pair(chain_length(), roots.roots.size()), std::pair(size_t{1}, size_t{2}));
}

TEST_F(MeshSigner, RootsAreBounded) {
  while (roots.roots.size() < kMaxRoots) rotate(Succession::Unsigned);
  EXPECT_EQ(roots.add_root(key, now, Succession::Unsigned).error().code, Code::Refused);
  rotate(Succession::Alone);
  EXPECT_EQ(roots.roots.size(), 1u);
}

TEST_F(MeshSigner, LeafIsDueInItsLastThirdAndEndsWithItsIssuer) {
  const Certificate certificate = leaf().value().certificate;
  EXPECT_FALSE(is_due(certificate, {now.ms + 47 * kHourMs}));
  EXPECT_TRUE(is_due(certificate, {now.ms + 49 * kHourMs}));
  now.ms = signer.certificate.end.ms - kHourMs;
  EXPECT_EQ(leaf().value().certificate.end, signer.certificate.end);
  now = signer.certificate.end;
  EXPECT_THAT(leaf().error().message, ::testing::HasSubstr("expired"));
}

}  // namespace
}  // namespace witan::mesh
