#include "simulation/sim/access/short_tokens.h"

#include <algorithm>
#include <chrono>
#include <vector>

#include "client/connection/error_kind.h"
#include "core/serving/access/login_tokens.h"
#include "simulation/sim/access/requests.h"
#include "simulation/sim/world.h"

namespace witan::sim {
namespace {

// Counted from 1970, this time still ends after the latest date that a wrong clock shows.
constexpr Duration kBeyondAllClocks = std::chrono::years(100);

class AccessEnabler final : public Workload {
 public:
  AccessEnabler(Context context, MachineId machine, History& history, Rng rng)
      : Workload(context, machine, "access enabler", history, rng) {}

  void start() override { enable_after(context_.plan.logins->enabled_after); }
  std::string unfinished(const verify::Truth& /*truth*/) const override { return done_ ? "" : name_ + ": an answer"; }

 private:
  // Sends the request after `pause`, and repeats the request until access control is on.
  void enable_after(Duration pause) {
    later(pause, pause, [this] {
      const auth_requests::Request request = auth_requests::of_names("AuthEnable");
      channel_.call(request.path(), request.message, seconds(3), [this](const RpcResult& result) {
        // A denial shows that an earlier attempt has succeeded, because this client has no credentials.
        const client::ErrorKind kind = client::error_kind(result.error);
        done_ = result.ok() || kind == client::ErrorKind::NoCredentials || kind == client::ErrorKind::PermissionDenied;
        if (done_) return;
        channel_.reconnect();
        enable_after(milliseconds(300));
      });
    });
  }

  bool done_ = false;
};

}  // namespace

api::AccessOptions access_options(const Plan& plan) {
  api::AccessOptions options;
  options.hash_cost = auth::kMinCost;
  options.token_ttl = plan.logins ? plan.logins->token_ttl : kBeyondAllClocks;
  if (plan.logins && plan.logins->jwt) {
    options.jwt = auth::Signer::make("HS256", {.private_key = "the secret of all simulated members"}).value();
  }
  return options;
}

void set_up_logins(World& world, Channel& channel) {
  using auth_requests::grant;
  using auth_requests::of_names;
  const client::User user{.name = "program", .password = "password of the programs"};
  std::vector<auth_requests::Request> requests = {
      of_names("UserAdd", "root", "password of root"),
      of_names("UserGrantRole", "root", "root"),
      // The clients that do not use the library have no credentials.
      of_names("RoleAdd", "anonymous"),
      grant("anonymous", {"k/", "k0"}),
      grant("anonymous", {"r", ""}),
      grant("anonymous", {"filler/", "filler0"}),
      of_names("UserAdd", user.name, user.password),
      of_names("RoleAdd", "programs"),
      grant("programs", {"k/", "k0"}),
      grant("programs", {"library/", "library0"}),
      grant("programs", {"/witan/mirrors/", "/witan/mirrors0"}),
      of_names("UserGrantRole", user.name, "programs"),
  };
  const bool uses_registry = world.plan().clients.recipe == Recipe::Changes;
  if (uses_registry) requests.push_back(grant("programs", {"/witan/", "/witan0"}));
  if (world.plan().logins->enabled_after == Duration::zero()) requests.push_back(of_names("AuthEnable"));
  auth_requests::send_all(world, channel, requests);
  world.history().program_user = user;
}

std::unique_ptr<Workload> make_access_enabler(Context context, MachineId machine, int /*number*/, History& history,
                                              Rng rng) {
  return std::make_unique<AccessEnabler>(context, machine, history, rng);
}

std::string sign_root_token(World& world, int64_t number) {
  api::AccessOptions options = access_options(world.plan());
  options.token_ttl = kBeyondAllClocks;
  const auth::Tables& tables = *world.observer().access_log().back().tables;
  uint64_t cluster_id = 0;  // a member that has not started yet has none
  for (const MachineId machine : world.members()) cluster_id = std::max(cluster_id, world.member(machine).cluster_id());
  // Tokens of the same user differ only in the second of their end.
  return api::LoginTokens(options, cluster_id).issue(tables, "root", WallTime{number * 1000}).value();
}

}  // namespace witan::sim
