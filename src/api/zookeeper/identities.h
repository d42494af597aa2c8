// Identities: the authenticated identities of one connection, and the conversion of its ACLs to the store's format.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/zookeeper/reply_codec.h"
#include "api/zookeeper/request_codec.h"
#include "core/serving/access/access_control.h"
#include "core/serving/access/early_login.h"
#include "core/store/acl.h"
#include "foundation/env/network.h"

namespace witan::api::zookeeper {

class Identities {
 public:
  // `remote` is "address:port". Every connection has the identity "ip:address". `sasl_ids` as in Options.
  Identities(std::string_view remote, bool sasl_ids);

  // Adds the identity of an auth packet. Returns false if the packet is rejected. `super_digest` and `limit`
  // (max_identities) as in Options.
  bool add_authenticated(std::string_view scheme, JuteText proof, std::string_view super_digest, size_t limit);

  // Adds the identity of a user that was authenticated by SASL.
  void add_sasl_user(std::string_view user, bool is_super);
  // The same for a user of the tables, with the revision of its password. Lets ACLs have the scheme sasl.
  void add_granted_sasl_user(std::string_view user, uint32_t credentials);

  // Adds the identity of a certificate, and lets rights count from now on. `access` must outlive this object.
  void use_access(AccessControl& access, const env::PeerInfo& peer, std::string_view x509_super = {});
  bool has_scheme(std::string_view scheme) const;
  // Makes a user of the tables the caller of all further requests. Takes effect only with access control or its trial.
  void set_subject(std::string subject);
  // Keeps the password of an auth packet that has arrived while access control was off. Requires use_access().
  void keep_login(const AccessControl::Login& login);
  // The caller as a trial judges it. Also verifies a kept password, and notes a wrong one. Requires use_access().
  auth::TriedCaller tried_caller() const;
  std::string_view subject() const { return auth::subject_of(views_); }
  // False while access control is off.
  bool is_root() const {
    return access_ != nullptr && access_->enabled() && access_->standing(subject()).rights->is_root();
  }
  // Must be called after each change of the tables. Returns false if the connection must authenticate again: its
  // password has changed, or access control was switched on before its password was verified.
  bool review();

  // The identities in the store's format, "scheme:id". Valid until an identity is added.
  std::span<const std::string_view> principals() const { return views_; }
  // The identities as whoAmI returns them: only the user name of a digest.
  std::vector<ClientInfo> list() const;
  // Converts an ACL to the store's format. Entries of the scheme "auth" are replaced by the connection's identities.
  // Their bytes are subtracted from `room`. Nullopt: INVALIDACL, also if `room` is too small.
  std::optional<std::string> lower_acl(const AclList& acl, size_t& room) const;
  // Whether the client may read a znode with this ACL (core/store/acl.h).
  bool may_read(std::string_view acl) const;
  // The same, and whether the client has the right to see this part of the znode.
  bool may_see(std::string_view path, store::ZnodePart part, std::string_view acl) const;
  const std::string& address() const { return address_; }

 private:
  void add(std::string principal);
  // True if the present subject is the one that the connection would get by authenticating again.
  bool is_identified() const;
  bool may_name(const Acl& entry) const;

  std::string address_;
  bool sasl_ids_;
  bool x509_ids_ = false;               // the connection uses TLS
  AccessControl* access_ = nullptr;     // null: access control counts as off
  bool under_control_ = false;          // access control was on at the last review()
  std::deque<std::string> principals_;  // a deque, because views_ points into the strings
  std::vector<std::string_view> views_;
  // The principal of the certificate in OpenSSL's spelling, if that differs from Java's. It only matches stored ACLs.
  std::string other_x509_;
  std::string early_subject_;                // of a certificate or SASL, until access control or its trial begins
  std::unique_ptr<EarlyLogin> early_login_;  // of the last digest
};

// ---- the scheme "digest": the id is derived from the user name and the password

// "user:password" -> "user:" + base64(SHA-1("user:password")). The user ends at the first colon; without a colon the
// whole text is the user. `auth` should be UTF-8; java_text() replaces other bytes.
std::string digest_id(std::string_view auth);

// Whether an ACL may contain `id`: it must have exactly one colon. Colons at the end do not count.
bool is_digest_id(std::string_view id);

}  // namespace witan::api::zookeeper
