// AccessSetup: makes the changes of the tables that the files and flags of a member ask for. They need no credentials,
// because an operator who can start a member can read all its data anyway.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "core/serving/access/access_control.h"
#include "core/serving/front_end.h"
#include "foundation/base/guard.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/env/timer.h"

namespace witan::api {

struct AccessWishes {
  bool enable = false;                       // also after a client has switched access control off
  std::optional<bool> default_allow;         // set once at each start
  std::string management_secret;             // of a token of root that is created unless the cluster was bootstrapped
  std::optional<std::string> root_password;  // creates the user root, or replaces its password; once in a cluster
  // In a cluster that was founded from a cluster file (core M18): the revision of the tables at the founding, and a
  // function that runs once, when this member has applied the change that first switched access control on.
  uint32_t founding_revision = 0;
  std::function<void()> on_secured{};

  bool any() const { return enable || default_allow || !management_secret.empty() || root_password || on_secured; }
};

// A front end without a port. It tries again each second until a change is made.
class AccessSetup final : public FrontEnd, private node::ChangeListener {
 public:
  // `loop` and `client` must outlive this object. Requires that auth::check_password() accepts the password.
  AccessSetup(env::Loop& loop, node::Client& client, const AccessOptions& options, AccessWishes wishes, Logger log);

  void accept(std::unique_ptr<env::Connection> /*connection*/) override {}
  void stop(Task done) override;
  void measure(env::MetricPage& /*page*/) override {}

 private:
  void on_changes(std::span<const store::ChangeBatchPtr> /*batches*/) override {}
  void on_gap(store::Revision /*from*/, store::Revision /*to*/) override {}
  void on_view(const node::View& /*view*/) override { run(); }
  void on_access() override { run(); }
  void on_stop() override { stopped_ = true; }

  void run();
  // Drops the wish for root's password if the cluster has fulfilled it before. Otherwise fills root_hash_.
  void prepare_reset();
  void hash_root_password();
  void resume();
  // True if access control has never been on since the founding from a cluster file.
  bool awaits_securing(const auth::Tables& tables) const;
  void plan(const auth::Tables& tables, auth::Change& change);
  void on_changed(const Result<>& changed);

  env::Loop& loop_;
  node::Client& client_;
  AccessControl access_;
  AccessWishes wishes_;  // the wishes that are not fulfilled yet
  const uint32_t founding_revision_ = wishes_.founding_revision;
  std::function<void()> on_secured_ = std::exchange(wishes_.on_secured, nullptr);  // null after its call
  std::string root_hash_;
  const Logger log_;
  env::Timer retry_;
  LastingWarning failure_{log_, "settings_not_stored"};
  LastingWarning reset_{log_, "root_password_reset"};
  bool is_first_ = wishes_.any();
  bool has_failed_ = false;
  bool busy_ = false;
  bool stopped_ = false;
  Guard guard_;
};

}  // namespace witan::api
