// Gate: authenticates and authorizes the requests of Consul's API, and writes the audit log.
//
// A token identifies a *subject*: a stored token, a user, or the anonymous caller (""). A Clearance is a subject with
// its rights. The *guard* of a route (guards.h) lists the *needs* of a request, such as "write the service web". A
// request passes if its clearance meets all needs. A write carries its subject and needs as its *author*, so that the
// rights are checked again when the write is applied.
//
// A cluster member reads the rights from its replica of the ACL tables. A client agent has no tables, and caches the
// rights that a member has sent (RemoteAccess). Both copies can be stale, so the gate updates the copy before it denies
// a request. If the update fails, the denial gets the code Unavailable, which means that the denial is not final.
//
// A *trial* (`witan auth trial`) is a dry run: all requests pass, and the rights that they lack are recorded.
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

  // Returns Deny also while the configuration enables ACLs but the cluster has not switched them on yet.
  AccessMode mode() const;
  bool enforces() const { return mode() != AccessMode::Off; }
  AccessControl& access() { return access_; }
  discovery::AclOptions& settings() { return remote_ != nullptr ? remote_->settings() : settings_; }

  // Returns the caller's subject and rights. Errors: Refused, for an invalid token; Unavailable.
  Result<Clearance> identify(const Credentials& credentials);
  // The token of a request, or the default token.
  const std::string& token_of(const Credentials& credentials);
  // The token to forward to another datacenter. Empty for a local token or a login token, because these secrets must
  // stay in this datacenter. Only on a member.
  std::string exported_token(const Credentials& credentials);
  // The rights of DNS on a member.
  Clearance dns_clearance();
  // Says why these rights hide every service from DNS; empty if they do not.
  std::string_view dns_obstacle();
  // False without --dns-token, because many clusters never use their DNS.
  bool has_unusable_dns_token();

  // Authorizes a new request, applies the rate limit, and sets the request's clearance and author. `done` may run
  // within this call.
  using Admitted = Function<void(Request, Result<>)>;
  void admit(const Route& route, Request request, Admitted done);
  // Authorizes a write again for each attempt of its transaction, and makes the caller the author of the draft.
  Result<> clear(const Route& route, Request& request, Draft& draft);
  // Authorizes a blocking query again, because the rights may change while the query waits.
  Result<Clearance> clear(const Route& route, const Request& request, const Credentials& credentials);

  // During a trial, enforces() is false, and /v1/acl works.
  bool on_trial() const { return remote_ != nullptr ? remote_->on_trial() : access_.on_trial(); }
  // The rights that the caller would have under access control. Only on a member. Error: Refused, for an invalid token.
  Result<Clearance> trial_clearance(const Credentials& credentials);
  // Both record the rights that a new request, or a DNS lookup on a member, would lack. Both require on_trial().
  void try_out(const Route& route, const Request& request, std::string_view remote);
  void try_out(const dns::DnsNeed& lookup);

  // Records a request that is denied, changes something or takes a snapshot. `caller` must have `remote`.
  void audit(const Route& route, std::string_view argument, const Credentials& caller, const Result<Reply>& reply);

 private:
  // The arguments of one admit(). `deadline` limits the wait while awaits_enabling().
  struct Admission {
    const Route& route;
    Request request;
    Admitted done;
    Instant deadline;
  };

  // True if this member's configuration enables ACLs, but the replicated tables do not yet.
  bool awaits_enabling() const { return remote_ == nullptr && settings_.enabled && !access_.enabled(); }
  // Looks the token up in the member's tables. Error: Refused, for an invalid token.
  Result<std::string> subject_of(const Credentials& credentials);
  // Notes the needs that the clearance does not meet.
  void note_missing(const auth::TriedCaller& caller, const Clearance& clearance, std::span<const auth::Need> needs);
  // The rights that a client agent needs to publish its services again, and that no registrar has. Registrars are the
  // tokens that have registered these services; the agent lists them in its periodic `report`.
  std::vector<auth::Need> needs_beyond_registrars(const Request& report);
  // Checks the request against the rights that are known now, and sets its clearance and author.
  Result<> authorize(const Route& route, Request& request);
  // Catches up with the leader first. After a failed sync, uses the old tables unless `needs_leader`.
  void sync_and_authorize(Admission admission, bool needs_leader);
  // Applies the rate limit, and calls `done`.
  void finish_admission(Admission admission, Result<> verdict);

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
