// Access: access control in a client agent. It keeps the mode of the cluster and the tokens that have registered
// services across restarts, and fetches the rights of tokens from a member.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "agent/link.h"
#include "agent/record_file.h"
#include "api/consul/acl/remote_access.h"
#include "wire/json.h"

namespace witan::agent {

class Access final : public api::consul::RemoteAccess {
 public:
  static constexpr size_t kMaxTokens = 1024;     // with known rights; the least recently used one is dropped
  static constexpr size_t kMaxRegistrars = 256;  // the oldest one is dropped

  // `link` must outlive this object. `on_change` runs when rights may have changed.
  Access(const Directory& directory, Link& link, const discovery::Options& options, Task on_change, Logger log);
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

  api::consul::AccessMode mode() const override { return mode_; }
  discovery::AclOptions& settings() override { return settings_; }
  Result<discovery::Clearance> last_known(const std::string& token) override;
  bool is_fresh(const std::string& token) const override;
  void refresh(const std::string& token, Task done) override;
  void keep_registrar(const std::string& token) override;

 private:
  struct Known {
    Result<discovery::Clearance> rights =
        fail(Code::Unavailable, "No cluster leader has told the rights of this token");
    int64_t expires_at_ms = 0;  // 0: never
    Instant fresh_until;
    uint64_t used = 0;
    std::unique_ptr<env::Operation> request;  // null unless a fetch is in progress
    std::vector<Task> waiting;                // for `request`
  };

  Known* find_or_add(const std::string& token);
  void fetch(const std::string& token, Known& known);
  void on_fetched(Known& known, const Result<wire::Http1Answer>& answer);
  Records contents() const;

  env::Loop& loop_;
  Link& link_;
  discovery::AclOptions settings_;
  Task on_change_;
  api::consul::AccessMode mode_ = api::consul::AccessMode::Off;
  wire::Texts registrars_;  // oldest first
  wire::Texts defined_;     // the tokens in the files
  std::map<std::string, Known> known_;
  uint64_t uses_ = 0;
  RecordFile file_;
};

}  // namespace witan::agent
