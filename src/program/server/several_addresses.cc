#include "program/server/several_addresses.h"

#include "core/serving/shared_targets.h"

namespace witan::server {
namespace {

struct ListenerGroup final : env::Listener {
  env::Address local() const override { return listeners.back()->local(); }

  std::vector<std::unique_ptr<env::Listener>> listeners;  // the last one has the main address
};

}  // namespace

Result<std::unique_ptr<env::Listener>> SeveralAddresses::listen(const env::Address& address,
                                                                std::vector<env::AcceptTarget> targets) {
  auto group = std::make_unique<ListenerGroup>();
  const api::SharedTargets shared(std::move(targets));
  for (const env::Address& more : more_) group->listeners.push_back(TRY(network_.listen(more, shared.share())));
  group->listeners.push_back(TRY(network_.listen(address, shared.share())));
  return group;
}

}  // namespace witan::server
