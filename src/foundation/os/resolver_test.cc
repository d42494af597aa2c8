#include "foundation/os/resolver.h"

#include <future>
#include <map>
#include <memory>

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace witan::os::resolver_test {
namespace {

// Names that begin with 's' get no answer until release().
class Resolving : public ::testing::Test {
 protected:
  void TearDown() override { release(); }

  void release() { gate_.reset(); }
  void start(const std::string& host) {
    resolver_.find(host, [this, host](const Result<Addresses>& found) {
      results_[host] = found ? found->front() : found.error().message;
      loop_.stop();
    });
  }
  std::string wait(const std::string& host) {
    while (!results_.contains(host)) loop_.run();
    return results_.extract(host).mapped();
  }
  std::string find(const std::string& host) {
    start(host);
    return wait(host);
  }

  Loop loop_{"resolver"};
  size_t room_ = 8;
  std::map<std::string, std::string> results_;
  std::unique_ptr<std::promise<void>> gate_ = std::make_unique<std::promise<void>>();
  Resolver resolver_{loop_, [this] { return room_; },
                     [open = gate_->get_future().share()](const std::string& host) -> Result<Addresses> {
                       if (!host.starts_with('s')) return Addresses{"10.0.0.1"};
                       std::shared_future<void>(open).wait();
                       return fail(Code::NotFound, "silent");
                     }};
};

TEST_F(Resolving, SilentNamesDelayNeitherLocalhostNorKnownNames) {
  ASSERT_EQ(find("known"), "10.0.0.1");
  for (int i = 0; i < 7; ++i) start(fmt::format("s{}", i));
  EXPECT_EQ(find("s7"), "too many other names get no answer");
  EXPECT_EQ(find("LocalHost"), "127.0.0.1");
  EXPECT_EQ(find("known"), "10.0.0.1");
  room_ = 2;
  EXPECT_EQ(find("known"), "10.0.0.1") << "the last result";
}

TEST_F(Resolving, NameThatWasSilentLeavesRoomToNewNames) {
  start("s");
  loop_.call_at(loop_.now() + seconds(1), [this] { release(); });
  ASSERT_EQ(wait("s"), "silent");
  for (int i = 0; i < 4; ++i) start(fmt::format("other{}", i));  // pending until the loop runs
  start("s");
  EXPECT_EQ(results_["s"], "silent") << "the last result, without a look-up";
  EXPECT_EQ(find("new"), "10.0.0.1");
}

}  // namespace
}  // namespace witan::os::resolver_test
