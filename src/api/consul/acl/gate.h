// Gate: identifies the caller of a request, applies the guard of its route, and writes the audit log.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "api/consul/acl/remote_access.h"
#include "api/consul/routes.h"
#include "core/serving/access/access_control.h"
#include "services/dns/resolver.h"

namespace witan::api::consul {

class Gate {
 public:
  // All references must outlive the gate, and so must `remote`, which is null on a member.
  Gate(env::Loop& loop, node::StateClient& client, LiveView& live, const AccessOptions& options, RemoteAccess* remote);

  // A member that waits for the effect of AclOptions::enabled has AccessMode::Deny, and grants nothing.
  AccessMode mode() const;
  bool enforces() const { return mode() != AccessMode::Off; }
  AccessControl& access() { return access_; }
  discovery::AclOptions& settings() { return remote_ != nullptr ? remote_->settings() : settings_; }

  // Errors: Refused, for an invalid token; Unavailable.
  Result<Clearance> identify(const Credentials& credentials);
  // The token of a request, or the default token.
  const std::string& token_of(const Credentials& credentials);
  // The same for another datacenter, which must not get a local token or a login of this one. Only on a member.
  std::string exported_token(const Credentials& credentials);
  // The rights of DNS on a member.
  Clearance dns_clearance();

  // Judges a new request and counts it, and sets its clearance and its author. A refusal and a request that acts
  // without a Draft are judged with current tables. `done` may run within this call.
  using Admitted = Function<void(Request, Result<>)>;
  void admit(const Route& route, Request request, Admitted done);
  // Judges a request again for an attempt of its plan, and makes its caller the author of the draft.
  Result<> clear(const Route& route, Request& request, Draft& draft);
  // Judges a blocking query again.
  Result<Clearance> clear(const Route& route, const Request& request, const Credentials& credentials);

  // During a trial, enforces() is false, and /v1/acl works.
  bool on_trial() const { return remote_ != nullptr ? remote_->on_trial() : access_.on_trial(); }
  // The rights that the caller would have under access control. Only on a member. Error: Refused, for an invalid token.
  Result<Clearance> trial_clearance(const Credentials& credentials);
  // Note the rights that the caller of a new request, or DNS on a member, would lack. Both require on_trial().
  void try_out(const Route& route, const Request& request, std::string_view remote);
  void try_out(const dns::DnsNeed& lookup);

  // Records a request that is denied, changes something or takes a snapshot. `caller` must have `remote`.
  void audit(const Route& route, std::string_view argument, const Credentials& caller, const Result<Reply>& reply);

 private:
  struct Admission {
    const Route& route;
    Request request;
    Admitted done;
    Instant deadline;
  };

  bool is_pending() const { return remote_ == nullptr && settings_.enabled && !access_.enabled(); }
  Result<std::string> subject_of(const Credentials& credentials);
  // Notes the needs that the clearance does not meet.
  void note_missing(const auth::TriedCaller& caller, const Clearance& clearance, std::span<const auth::Need> needs);
  // The rights that an agent needs to publish its services again, and that none of the tokens in its report has.
  std::vector<auth::Need> needs_beyond_registrars(const Request& report);
  Result<> judge(const Route& route, Request& request);
  void confirm(Admission admission, bool needs_leader);
  void conclude(Admission admission, Result<> verdict);

  env::Loop& loop_;
  LiveView& live_;
  RemoteAccess* const remote_;
  AccessControl access_;
  discovery::AclOptions settings_;  // of a member
  Guard guard_;
};

// Refuses a request that a foreign web page may have sent. Error: Refused.
Result<> check_origin(const wire::Http1Request& http, const env::PeerInfo& peer);

}  // namespace witan::api::consul
