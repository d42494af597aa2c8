#include "program/server/address_follower.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace witan::server {
namespace {

// No event announces that DNS works again. The pauses grow, because thousands of agents may ask.
constexpr Duration kFirstRoutePause = seconds(1);
constexpr Duration kLongestRoutePause = seconds(10);

}  // namespace

AddressFollower::AddressFollower(Parts parts, config::OwnAddress own, Function<void(std::string)> on_move)
    : parts_(std::move(parts)), own_(std::move(own)), on_move_(std::move(on_move)),
      resolver_(parts_.loop, &parts_.names), retry_(parts_.loop) {
  for (const os::InterfaceAddress& one : parts_.interfaces()) passed_over_.insert(one.address);
  on_change();
}

void AddressFollower::on_change() {
  pause_ = kFirstRoutePause;
  retry_.start(Duration(0), [this] { resolve(); });
}

// A running look-up needs no second one, because check() reads the routes afterwards.
void AddressFollower::resolve() {
  if (is_resolving_ || !on_move_) return;
  is_resolving_ = true;
  env::SeedResolver::Addresses others;
  for (const env::Address& other : own_.others) others.insert(other.text());
  resolver_.resolve(others, [this](const env::SeedResolver::Addresses& resolved) {
    is_resolving_ = false;
    check(resolved);
  });
}

void AddressFollower::check(const env::SeedResolver::Addresses& resolved) {
  std::vector<env::Address> others = own_.others;
  for (const std::string& text : resolved) others.push_back(env::parse_address(text).value_or(env::Address()));
  std::vector<std::string> routed;
  for (const env::Address& other : others) {
    std::string source = env::is_ip_address(other.host) ? parts_.own_address_towards(other.host) : "";
    if (!source.empty()) routed.push_back(std::move(source));
  }
  std::string better = better_address(routed);
  if (!better.empty()) return std::exchange(on_move_, nullptr)(std::move(better));
  const bool is_settled = !routed.empty() || std::ranges::all_of(own_.others, &env::Address::is_loopback);
  if (is_settled && own_.host) return;
  retry_.start(pause_, [this] { resolve(); });
  pause_ = std::min(2 * pause_, kLongestRoutePause);
}

std::string AddressFollower::better_address(const std::vector<std::string>& routed) {
  const std::string current = own_.host.value_or("");
  const bool is_routed = std::ranges::count(routed, current) > 0;
  is_confirmed_ = is_confirmed_ || is_routed;
  const std::vector<os::InterfaceAddress> present = parts_.interfaces();
  const auto own = std::ranges::find(present, current, &os::InterfaceAddress::address);
  if (own != present.end() && (is_confirmed_ || own->has_default_route)) {
    passed_over_.clear();
    for (const os::InterfaceAddress& one : present) passed_over_.insert(one.address);
  }
  if (is_routed) return {};

  const Result<std::string> chosen = own_.choose(routed.empty() ? "" : routed.front());
  const std::string error = chosen ? "" : chosen.error().message;
  if (!chosen && error != logged_error_) parts_.log.warn("no address to advertise can be chosen now: {}", error);
  logged_error_ = error;
  if (!chosen || *chosen == current) return {};
  if (!own_.host || std::ranges::count(routed, *chosen) > 0) return *chosen;
  return passed_over_.contains(*chosen) || env::Address{*chosen}.is_loopback() ? "" : *chosen;
}

}  // namespace witan::server
