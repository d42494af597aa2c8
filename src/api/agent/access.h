// Access: access control in a client agent. An agent has no ACL tables, so this class holds three things:
//
//  * The *mode* of the cluster: access control is off, or allows or denies by default. The mode arrives in the answer
//    to each *report*, the agent's heartbeat (presence.h), and is saved on disk.
//  * The *registrars*: the tokens that have registered services here. They are saved too, because a member demands
//    their rights whenever the agent publishes these services.
//  * A cache of the rights of each token, which are fetched from a member. The cache keeps serving during an outage.
//
// The class also decides which *last answers* a token may get: the responses that the agent has saved for an outage
// (last_answers.h). A refusal is *final* if the member had current tables. Only a final refusal revokes a token.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/agent/last_answers.h"
#include "api/agent/link.h"
#include "api/agent/record_file.h"
#include "api/agent/trial_sender.h"
#include "api/consul/acl/remote_access.h"
#include "foundation/wire/json.h"

namespace witan::agent {

class Access final : public api::consul::RemoteAccess {
 public:
  static constexpr size_t kMaxTokens = 1024;     // with known rights; the least recently used one is dropped
  static constexpr size_t kMaxRegistrars = 256;  // the oldest one is dropped

  // Both must outlive this object.
  struct Parts {
    Link& link;
    LastAnswers& answers;
  };
  // `on_change` runs when rights may have changed.
  Access(const Directory& directory, const Parts& parts, const discovery::Options& options, Task on_change, Logger log);
  // Blocks. Errors: Io; Corrupt, with the next step.
  Result<> load();
  // See RecordFile::flush().
  void flush(Function<void(Result<>)> done) { file_.flush(std::move(done)); }

  // Takes the mode from the answer to a report.
  void on_reported(const wire::Http1Answer& answer);
  // The tokens of the agent's own requests and of DNS.
  const std::string& agent_token() const { return or_default(settings_.agent_token); }
  const std::string& dns_token() const { return or_default(settings_.dns_token); }
  // `token`, unless it is empty.
  const std::string& or_default(const std::string& token) const {
    return token.empty() ? settings_.default_token : token;
  }
  const std::string& or_default(std::string&& token) const = delete;  // the result would dangle
  // Replaces the tokens of the services in the files.
  void set_definitions(const discovery::Definitions& definitions);
  // All tokens that may have the right on a service of this agent.
  wire::Texts registrars() const;

  // Calls `send` when the rights of the token are fresh, or cannot be fetched. `send` may run within this call.
  void before_read(const std::string& token, Task send);
  // The rights of a read that is sent now. None if they are unknown or the token is invalid: the answer is not kept.
  std::optional<ReadRights> read_rights(const std::string& token) const;
  // True if the token may still get an answer that was read with `rights`.
  bool may_reuse(const std::string& token, const ReadRights& rights) const;
  // Call after a final refusal of the token itself. Drops the token's rights and last answers.
  void revoke(const std::string& token);
  // Call after a final refusal of one request. Fetches the token's rights again, because they may have changed.
  void recheck(const std::string& token);

  api::consul::AccessMode mode() const override { return mode_; }
  bool on_trial() const override { return on_trial_; }
  void try_out(const std::string& token, std::string needs) override { trial_sender_.add(token, std::move(needs)); }
  discovery::AclOptions& settings() override { return settings_; }
  Result<discovery::Clearance> last_known(const std::string& token) override;
  bool is_fresh(const std::string& token) const override;
  bool is_confirmed(const std::string& token) const override;
  void refresh(const std::string& token, Task done) override;
  void keep_registrar(const std::string& token) override;

 private:
  // `rights` has three states: the fetched rights; the error Refused, for a revoked token; or the error Unavailable,
  // while no member has given a verdict.
  struct CacheEntry {
    bool is_revoked() const { return !rights && rights.error().code == Code::Refused; }
    bool has_verdict() const { return rights || is_revoked(); }

    Result<discovery::Clearance> rights =
        fail(Code::Unavailable, "No cluster leader has told the rights of this token");
    int64_t expires_at_ms = 0;                // 0: never
    Instant fresh_until;                      // a later use starts a new fetch
    Instant fetched_at;                       // when a member last gave `rights`
    bool is_current = false;                  // the last fetch has succeeded at a member with a leader
    uint64_t last_use = 0;                    // the value of uses_ at the last look-up
    std::unique_ptr<env::Operation> request;  // null unless a fetch is in progress
    std::vector<Task> waiting;                // for `request`
  };

  // Marks the entry as used. Returns null for an overlong token, or if all entries are being fetched.
  CacheEntry* find_or_add(const std::string& token);
  // A consistent fetch gets its answer from a member that is up to date.
  enum class Read : uint8_t { Stale, Consistent };
  void fetch(const std::string& token, CacheEntry& entry, Read read = Read::Stale);
  void on_fetched(const std::string& token, CacheEntry& entry, Read read, const Result<wire::Http1Answer>& answer);
  // Drops the last answers that the token has read with other rights than its present ones.
  void drop_outdated_answers(const std::string& token);
  // Delays the next fetch, and runs the waiting tasks, which may drop `entry`.
  void end_fetch(CacheEntry& entry);
  bool has_expired(int64_t expires_at_ms) const;
  // Whether the rights are too old to be used during an outage (acl.down_policy).
  bool is_denied_by_down_policy(const CacheEntry& entry) const;
  // The records of the file.
  Records contents() const;

  env::Loop& loop_;
  Link& link_;
  LastAnswers& answers_;
  discovery::AclOptions settings_;
  Task on_change_;
  api::consul::AccessMode mode_ = api::consul::AccessMode::Off;
  bool on_trial_ = false;
  TrialSender trial_sender_{link_};
  wire::Texts registrars_;   // oldest first
  wire::Texts file_tokens_;  // the tokens in the files
  std::map<std::string, CacheEntry> cache_;
  uint64_t uses_ = 0;
  RecordFile file_;
};

}  // namespace witan::agent
