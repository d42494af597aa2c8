#include "api/consul/federation/datacenter_name.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "core/serving/member_keys.h"
#include "foundation/base/planted.h"
#include "foundation/base/printable.h"

namespace witan::api::consul {
namespace {

// The id of the node differs in a restored cluster, which therefore starts without a name.
std::string claim_key(std::string_view node_id) { return fmt::format("{}{}", kDatacenterClaims, node_id); }

bool has_claims(const View& view) { return view.keys().below(kDatacenterClaims).size() > 0; }

// Also deletes the claims of former members. Error: Unavailable, while this member is not listed yet.
Result<> plan_claim(Draft& draft, const std::string& own_id) {
  const View& view = draft.view();
  const std::string& name = view.options().datacenter;
  const std::vector<registry::Member>& members = view.membership().members;
  if (name == Options().datacenter && !has_claims(view)) return {};
  if (std::ranges::count(members, own_id, &registry::Member::id) == 0)
    return fail(Code::Unavailable, "this member is not listed yet");
  if (draft.get(claim_key(own_id)).value.view() == name) return {};
  draft.keep_health();  // lets the write pass a full quota
  draft.put(claim_key(own_id), name);
  for (const auto& [key, version] : view.keys_in(prefix_range(kDatacenterClaims))) {
    const std::string_view node_id = key.view().substr(kDatacenterClaims.size());
    if (std::ranges::count(members, node_id, &registry::Member::id) == 0) draft.erase(std::string(key.view()));
  }
  return {};
}

}  // namespace

std::string contradicted_datacenter(const View& view) {
  if (planted(Bug::DatacenterNotCompared) || !has_claims(view)) return {};
  std::map<std::string, size_t> claims;  // by name
  size_t voters = 0;
  for (const registry::Member& member : view.membership().members) {
    if (!member.voter) continue;
    ++voters;
    if (const store::VersionRef claim = view.find(claim_key(member.id))) ++claims[std::string(claim->value.view())];
  }
  for (const auto& [name, count] : claims) {
    if (2 * count > voters && name != view.options().datacenter) return printable(name.substr(0, 100));
  }
  return {};
}

Result<> check_datacenter(const View& view) {
  const std::string stored = contradicted_datacenter(view);
  if (stored.empty()) return {};
  return fail(Code::Unavailable,
              fmt::format("the cluster is the datacenter {0}, but this member is set up for {1}: restart it with the "
                          "flags of {0}, or restart all members with --consul-datacenter {1} to rename the datacenter",
                          stored, view.options().datacenter));
}

DatacenterClaim::DatacenterClaim(Context& context) : context_(context), timer_(context.loop) {
  const Options& options = context.live.view().options();
  if (!options.names_datacenter && options.datacenter == Options().datacenter) return;
  context.live.add(*this);
  store();
}

void DatacenterClaim::on_key(std::string_view key) {
  if (key.starts_with(kDatacenterClaims)) timer_.start({}, [this] { store(); });
}

void DatacenterClaim::store() {
  const std::string own_id = uuid_text(context_.member->cluster_id(), context_.member->member_id().value);
  context_.committer.run([own_id](Draft& draft) { return plan_claim(draft, own_id); },
                         guard_.wrap([this](const Result<>& stored) {
                           if (!stored) timer_.start(milliseconds(500), [this] { store(); });
                         }));
}

void DatacenterClaim::measure(env::MetricPage& page) const {
  constexpr env::Metric kContradicted{"witan_datacenter_contradicted", env::MetricKind::Gauge,
                                      "1 if the settings of this member do not name the `datacenter` of its cluster."};
  const std::string stored = contradicted_datacenter(context_.live.view());
  if (!stored.empty()) page.add(kContradicted, 1, fmt::format(R"(datacenter="{}")", env::label_value(stored)));
}

}  // namespace witan::api::consul
