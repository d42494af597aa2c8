#include "program/cli/inventory/recipe_reader.h"

#include <memory>
#include <string_view>

#include "foundation/os/machine.h"
#include "foundation/proto/etcd/quota.pb.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "program/cli/cluster/calls.h"
#include "program/cli/inventory/key_scan.h"
#include "services/inventory/recipe_keys.h"

namespace witan::cli {
namespace {

// Returns an empty response after an error, because a quota only explains a stall that is reported in any case.
template <class Response>
Response ask_about_quotas(const Client& client, std::string_view path) {
  const Result<std::string> answer = call_member(client, path, "", client::Api::Effect::Reads);
  return answer ? parse_response<Response>(*answer).value_or(Response()) : Response();
}

inventory::ClusterFacts read_cluster_facts(const Client& client) {
  inventory::ClusterFacts facts;
  const auto alarms = ask_about_quotas<etcdserverpb::AlarmResponse>(client, "/etcdserverpb.Maintenance/Alarm");
  for (const auto& alarm : alarms.alarms()) {
    if (alarm.alarm() == etcdserverpb::NOSPACE) facts.has_space_alarm = true;
  }
  const auto quotas = ask_about_quotas<witanpb::QuotaList>(client, "/witan.Quotas/List");
  for (const witanpb::Quota& quota : quotas.quotas()) {
    facts.add_quota({.prefix = quota.prefix(),
                     .max_bytes = quota.max_bytes(),
                     .max_keys = quota.max_keys(),
                     .bytes = quota.bytes(),
                     .keys = quota.keys(),
                     .max_memory = quota.limits_memory() ? quota.max_memory() : -1,
                     .memory = quota.memory(),
                     .history = quota.history()});
  }
  return facts;
}

}  // namespace

RecipeReader::RecipeReader(const Client& client, inventory::RecipeKind kind) : client_(client), kind_(kind) {
  if (kind == inventory::RecipeKind::Queue) cluster_ = read_cluster_facts(client);
}

Result<inventory::Summary> RecipeReader::read(const std::string& name) {
  std::unique_ptr<inventory::RecipeState> state;  // is made at the first key, which brings the time of the member
  const auto add = [&](const client::KeyValue& key, KeyTimes times) {
    const bool has_times = times.now != WallTime();
    lacks_times_ = lacks_times_ || !has_times;
    if (state == nullptr) {
      cluster_.now = has_times ? times.now : os::wall_time();
      state = inventory::RecipeState::make(kind_, name, cluster_);
    }
    const auto part = inventory::recipe_key_of(key.key);
    const bool is_own = part && part->kind == kind_ && part->name == name;  // the folder may contain other recipes
    if (is_own) state->add(*part, {key.value, key.create_revision, key.lease != 0, times.written});
  };
  const auto scan = [&](std::string_view folder) { return scan_with_times(client_, name + std::string(folder), add); };
  inventory::Sight sight = inventory::Sight::All;
  if (kind_ == inventory::RecipeKind::Placement) {
    Result<> control = scan(inventory::placement::kControllers);
    if (control) control = scan(inventory::placement::kHolders);
    // A router may read only the view. A caller without credentials is denied with Invalid.
    if (!control && control.error().code != Code::Refused && control.error().code != Code::Invalid) {
      return control.error();
    }
    if (!control) sight = inventory::Sight::StateFolder;
  }
  TRY(scan(state_folder(kind_)));
  if (state == nullptr) state = inventory::RecipeState::make(kind_, name, cluster_);  // was deleted meanwhile
  return state->summary(sight);
}

}  // namespace witan::cli
