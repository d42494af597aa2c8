#include "program/server/several_addresses.h"

namespace witan::server {
namespace {

struct ListenerGroup final : env::Listener {
  env::Address local() const override { return listeners.back()->local(); }

  std::vector<std::unique_ptr<env::Listener>> listeners;  // the last one has the main address
};

}  // namespace

std::vector<env::AcceptTarget> share_targets(std::vector<env::AcceptTarget>& targets) {
  std::vector<env::AcceptTarget> more;
  more.reserve(targets.size());
  for (env::AcceptTarget& target : targets) {
    const auto accept = [shared = std::make_shared<decltype(target.on_accept)>(std::move(target.on_accept))](
                            std::unique_ptr<env::Connection> connection) { (*shared)(std::move(connection)); };
    target.on_accept = accept;
    more.push_back({target.loop, accept});
  }
  return more;
}

Result<std::unique_ptr<env::Listener>> SeveralAddresses::listen(const env::Address& address,
                                                                std::vector<env::AcceptTarget> targets) {
  auto group = std::make_unique<ListenerGroup>();
  for (const env::Address& more : more_) group->listeners.push_back(TRY(network_.listen(more, share_targets(targets))));
  group->listeners.push_back(TRY(network_.listen(address, std::move(targets))));
  return group;
}

}  // namespace witan::server
