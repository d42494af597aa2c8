// Administrator: the requests of etcd's Auth service, before and during the faults.
#include <array>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "simulation/sim/access/clients.h"
#include "simulation/sim/access/record.h"
#include "simulation/sim/access/requests.h"
#include "simulation/sim/world.h"

namespace witan::sim {
namespace auth_requests {

// Few ranges, so that a random revocation often meets a grant. They overlap and touch.
constexpr std::array<Keys, 5> kRanges = {
    {{"/g/0", "/g/3"}, {"/g/3", "/g/6"}, {"/g/2", "/g/5"}, {"/g/1", ""}, {"/g/5", ""}}};

Request with_new_password(std::string method, const std::string& user, AccessRecord& record) {
  std::vector<std::string>& sent = record.passwords[user];
  return of_names(std::move(method), user, sent.emplace_back(fmt::format("{}-{}", user, sent.size())));
}

std::vector<Request> first_requests(AccessRecord& record) {
  std::vector<Request> out = {with_new_password("UserAdd", "root", record), of_names("UserGrantRole", "root", "root"),
                              of_names("RoleAdd", "anonymous"), grant("anonymous", {"k/", "k0"}),
                              grant("anonymous", {"r", ""})};
  for (size_t i = 0; i < kGuestUsers; ++i) {
    const std::string user = fmt::format("u{}", i);
    const std::string role = fmt::format("r{}", i);
    out.insert(out.end(), {with_new_password("UserAdd", user, record), of_names("RoleAdd", role),
                           grant(role, kRanges[i]), of_names("UserGrantRole", user, role)});
  }
  out.insert(out.end(), {of_names("AuthEnable"), of_names("Authenticate", "root", record.passwords["root"][0])});
  return out;
}

Request draw(Rng& rng, AccessRecord& record) {
  const std::string user = fmt::format("u{}", rng.below(kGuestUsers));
  const std::string role = fmt::format("r{}", rng.below(kGuestUsers));
  const Keys keys = kRanges[rng.below(kRanges.size())];
  const uint64_t dice = rng.below(100);
  if (dice < 15) return grant(role, keys);
  if (dice < 27) return grant(role, keys, rng.chance(1, 2) ? Right::Read : Right::Write);
  if (dice < 52) return revoke(role, keys);
  if (dice < 66) return of_names("UserGrantRole", user, role);
  if (dice < 78) return of_names("UserRevokeRole", user, role);
  if (dice < 84) return with_new_password("UserChangePassword", user, record);
  if (dice < 86) return of_names("UserDelete", user);
  if (dice < 93) return with_new_password("UserAdd", user, record);
  return of_names(dice < 95 ? "RoleDelete" : "RoleAdd", role);
}

}  // namespace auth_requests

namespace {

class Administrator final : public Workload {
 public:
  Administrator(Context context, MachineId machine, History& history, Rng rng)
      : Workload(context, machine, "administrator", history, rng) {}

  void start() override {
    channel_.set_common_headers({{"token", history_.root_token}});
    later(milliseconds(10), milliseconds(400), [this] { act(); });
  }
  std::string unfinished(const verify::Truth& /*truth*/) const override { return busy_ ? name_ + ": an answer" : ""; }

 private:
  void act() {
    if (stopping_) return;
    auto& record = history_.recipe_as<AccessRecord>();
    const auth_requests::Request request = auth_requests::draw(rng_, record);
    busy_ = true;
    channel_.call(request.path(), request.message, milliseconds(rng_.between(50, 3000)),
                  [this, &record, method = request.method](const RpcResult& result) {
                    busy_ = false;
                    if (result.ok()) ++record.counts["access: " + method];
                    if (!result.ok() && rng_.chance(1, 3)) channel_.reconnect();
                    start();
                  });
  }

  bool busy_ = false;
};

}  // namespace

std::string set_up_access(World& world, Channel& channel) {
  auto& record = world.history().recipe_as<AccessRecord>();
  record.observer = &world.observer();
  const std::string login = auth_requests::send_all(world, channel, auth_requests::first_requests(record));
  etcdserverpb::AuthenticateResponse response;
  CHECK(response.ParseFromString(login));
  return response.token();
}

std::unique_ptr<Workload> make_administrator(Context context, MachineId machine, int /*number*/, History& history,
                                             Rng rng) {
  return std::make_unique<Administrator>(context, machine, history, rng);
}

}  // namespace witan::sim
