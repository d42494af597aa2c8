#include "program/settings/shared_settings.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::config {
namespace {

TEST(SharedSettings, EachSettingIsMarkedAsTheMembersOwnOrTheClusters) {
  for (const Setting& setting : settings()) {
    EXPECT_TRUE(scope_of(setting.name).has_value()) << "add --" << setting.name << " to shared_settings.cc";
  }
  EXPECT_FALSE(scope_of("new-setting").has_value());
}

TEST(SharedSettings, MetricsHaveNoSecretAndNoPath) {
  Config config;
  config.consul.options.primary_datacenter = "other";
  for (const char* const name : {"replication-token", "audit-log", "zookeeper-root", "zookeeper-super-digest",
                                 "zookeeper-sasl-super", "ca-key-file", "consul-root", "curator-prefixes"}) {
    const std::string before = shared_settings_of(config).text();
    ASSERT_TRUE(apply_setting(config, *find_setting(name), "/hidden:hidden", name).has_value()) << name;
    EXPECT_NE(shared_settings_of(config).text(), before) << name;
  }
  EXPECT_THAT(shared_settings_of(config).text(), ::testing::Not(::testing::HasSubstr("hidden")));
}

}  // namespace
}  // namespace witan::config
