#include "api/agent/own_certificate.h"
#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <utility>
#include "foundation/env/testing/memory_disk.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::agent {

namespace {

struct AutoEncrypt : ::testing::Test, api::consul::LeafSource {
  std::string issuer() const override { return authority; }
  std::unique_ptr<env::Operation> sign(Order /*order*/, Function<void(Result<mesh::Leaf>)> done) override {
    const mesh::Leaf leaf{.certificate = {.begin = {loop.wall().ms - 60'000}, .end = {loop.wall().ms + 300'000}},
                          .issuer = authority};
    signatures += is_down ? 0 : 1;
    loop.post([this, leaf, done = std::move(done)]() mutable {
      is_down ? done(fail(Code::Unavailable, "down")) : done(leaf);
    });
    return nullptr;
  }
  int signatures_after(Duration span) {
    loop.run_for(span);
    return signatures;
  }

  env::testing::TestLoop loop;
  env::testing::TestProcess process{loop.scheduler};
  env::testing::MemoryDisk disk;
  std::string authority = "first";
  bool is_down = false;
  int signatures = 0;
};

TEST_F(AutoEncrypt, CertificateIsRenewedInTimeAfterARotationAndAfterAnOutage) {
  ASSERT_TRUE(disk.make_directory("/a"));
  const auto certificate =
      std::make_unique<OwnCertificate>(Directory{loop, process.worker, disk, "/a"}, *this,
                                       OwnCertificate::Options{"/a/own.pem", "n", {"h"}, [] { return ""; }}, Logger());
  EXPECT_EQ(signatures_after(seconds(190)), 1);
  EXPECT_EQ(signatures_after(seconds(20)), 2);
  authority = "second";
  EXPECT_EQ(signatures_after(seconds(10)), 3);
  is_down = true;
  EXPECT_EQ(signatures_after(seconds(400)), 3);
  is_down = false;
  EXPECT_EQ(signatures_after(seconds(10)), 4);
}

}  // namespace

}  // namespace witan::agent
