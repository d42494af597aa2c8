// Clearance: the rights with which one request reads the view. Author: the caller of a write, for the check at apply.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/auth/judge.h"
#include "core/node/requester.h"
#include "services/discovery/view.h"

namespace witan::discovery {

// The texts with which the errors for status 403 begin.
inline constexpr std::string_view kDenied = "Permission denied";
inline constexpr std::string_view kUnknownToken = "ACL not found";
bool is_denial(const Error& error);

// The default allows everything, as while access control is off.
struct Clearance {
  static Clearance none() { return {std::make_shared<const auth::Rights>(auth::Rights::compile({}, {}, false)), ""}; }

  bool enforced() const { return rights != nullptr; }
  bool limited() const { return enforced() && !rights->is_unlimited(); }
  // A caller that may write ACLs is limited only by its explicit denials.
  bool manages_acls() const { return !enforced() || rights->is_root(); }
  // Equal for callers that get equal answers; empty while access control is off.
  std::string digest() const;
  bool sees_the_same(const Clearance& other) const;

  bool may_read(auth::Resource resource, std::string_view name) const {
    return !limited() || rights->allows(resource, auth::Verb::Read, name);
  }
  bool sees(const registry::Node& node) const { return may_read(auth::Resource::Node, node.name); }
  bool sees(const registry::Service& service) const {
    return may_read(auth::Resource::Service, service.name) && may_read(auth::Resource::Node, service.node);
  }
  // `service` is the instance of the check; null for a check of a node.
  bool sees(const registry::Check& check, const registry::Service* service) const {
    return service != nullptr ? sees(*service) : may_read(auth::Resource::Node, check.node);
  }
  // Also checks the ACL of the znode of a single entry. Error: Refused, with Consul's text.
  Result<> check(const auth::Need& need, const View& view) const;

  auth::RightsPtr rights;
  std::string subject;  // core/auth/judge.h
  std::string grant{};  // the command that has made the caller's token, such as "witan grant api"; denials name it
};

// Selects the KV entries of one revision that a caller may read. Later changes of the view do not affect the filter.
class EntryFilter {
 public:
  EntryFilter(Clearance clearance, const View& view)
      : clearance_(std::move(clearance)), root_size_(view.kv_root().size()), acls_(view.acls()) {}

  // Keys and prefixes include the root.
  bool shows(std::string_view key) const;
  // Moves the cursor over the keys with `prefix` to the first entry that the caller may read.
  void skip_hidden(View::Keys::Cursor& cursor, std::string_view prefix) const;

 private:
  Clearance clearance_;
  size_t root_size_;
  View::Acls acls_;
};

// The default is the member itself.
struct Author {
  bool limited = false;  // `needs` must cover the write, and must not be empty
  std::string subject{auth::kMemberSubject};
  std::vector<auth::Need> needs;
  uint32_t max_leases = 0;  // see store::LeaseGrant::max_owned
  node::Requester requester{};
  bool own_hosts_only = false;  // see registry::Probe::own_host_only
};

}  // namespace witan::discovery
