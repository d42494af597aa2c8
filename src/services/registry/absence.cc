#include "services/registry/absence.h"

#include <algorithm>
#include <utility>

namespace witan::registry {
namespace {

// Returns none unless the key is that of a node, a check or an instance.
std::optional<std::string_view> node_segment_of(std::string_view key) {
  for (const std::string_view prefix : {kNodes, kChecks, kServices}) {
    if (!key.starts_with(prefix)) continue;
    key.remove_prefix(prefix.size());
    if (prefix == kServices) key.remove_prefix(key.find('/') + 1);
    return key.substr(0, key.find('/'));
  }
  return {};
}

// Whether the output of a probe says that the machine was not reached: no address, no route, or no answer to the
// connection attempt. A refused connection is an answer of the machine. The texts are those of
// services/checks/probes.cc.
bool reports_no_contact(std::string_view output) {
  const bool quotes_response = output.starts_with("HTTP ") || output.contains(": rpc error: ");
  const size_t dial = output.find("dial tcp ");
  if (quotes_response || dial == std::string_view::npos) return false;
  const size_t colon = output.find(": ", dial);
  if (colon == std::string_view::npos) return false;
  const std::string_view cause = output.substr(colon + 2);
  // The limit of the output may have cut the text of a refusal.
  if (cause.starts_with("connect: ")) return !std::string_view("connect: connection refused").starts_with(cause);
  return cause == "i/o timeout" || cause.starts_with("lookup ");
}

}  // namespace

// The record has no field for an expiry, so Consul's text in the output decides. A probe that has run has an output.
bool is_silent(const Check& check) {
  if (check.status != Status::Critical) return false;
  if (check.id == kMemberCheck) return check.origin == kOriginAgent;
  // Only a member's probe counts, because no partition lies between an agent and the services of its machine.
  if (check.probe.uses_network() && reports_no_contact(check.output)) return true;
  const Probe probe{.kind = check.agent_kind != CheckKind::Manual ? check.agent_kind : check.probe.kind};
  return probe.kind == CheckKind::Ttl ? check.output.starts_with("TTL expired")
                                      : probe.uses_network() && check.output.empty();
}

bool is_silent(const Instance& instance) {
  const auto has_failed = [](const CheckPtr& check) { return check->status == Status::Critical && !is_silent(*check); };
  return instance.status() == Status::Critical && std::ranges::none_of(instance.checks, has_failed);
}

void DeregistrationFinder::add_deletion(std::string_view key) {
  if (key == kSettings) is_range_ = true;
  const std::optional<std::string_view> node = node_segment_of(key);
  if (!node) return;
  if (!node_) node_ = *node;
  if (*node_ != *node) is_range_ = true;
}

void DeregistrationFinder::add_instance(Service last, bool had_lease) {
  if (last.leaving || (!had_lease && !is_range_)) found_.push_back(std::move(last));
}

std::vector<Service> DeregistrationFinder::finish() {
  if (is_range_) std::erase_if(found_, [](const Service& each) { return !each.leaving; });
  node_.reset();
  is_range_ = false;
  return std::exchange(found_, {});
}

std::string instance_name(std::string_view node, std::string_view id) {
  return segment(node) + '/' + segment(id) + '/';
}

}  // namespace witan::registry
