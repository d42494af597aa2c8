#include "simulation/sim/access/record.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/auth/password.h"

namespace witan::sim {
namespace {

// Converts the entries of the log for the checker, which knows passwords and not their hashes.
class AccessLogReader {
 public:
  explicit AccessLogReader(const AccessRecord& record) : record_(record) {}

  verify::AccessTables convert(const AccessEntry& entry) {
    verify::AccessTables out{.revision = entry.revision, .when = entry.when, .enabled = entry.tables->settings.enabled};
    for (const auth::User& user : entry.tables->users) {
      out.users[user.name] = {password_of(user), user.roles};
      logins_[fmt::format("user:{}:{}", user.credentials, user.name)] = {user.name, password_of(user)};
    }
    for (const auth::Role& role : entry.tables->roles) {
      for (const auth::Grant& grant : role.grants) {
        out.roles[role.name].push_back(
            {grant.begin, grant.end, grant.type != auth::Grant::Type::Write, grant.type != auth::Grant::Type::Read});
      }
    }
    return out;
  }

  // Returns the user and the password. The checker knows no user for an unknown principal.
  std::pair<std::string, std::string> login_of(const std::string& principal) const {
    const auto found = logins_.find(principal);
    return found == logins_.end() ? std::pair(principal, std::string()) : found->second;
  }

 private:
  const std::string& password_of(const auth::User& user) {
    const auto [known, is_new] = by_hash_.try_emplace(user.password);
    if (!is_new) return known->second;
    for (const std::string& password : record_.passwords.at(user.name)) {
      if (auth::is_password(password, user.password)) return known->second = password;
    }
    return known->second;
  }

  const AccessRecord& record_;
  std::map<std::string, std::string> by_hash_;
  std::map<std::string, std::pair<std::string, std::string>> logins_;  // by principal
};

}  // namespace

std::pair<std::string, std::string> AccessRecord::draw_login(Rng& rng) const {
  const std::string user = fmt::format("u{}", rng.below(kGuestUsers));
  const std::vector<std::string>& sent = passwords.at(user);
  return {user, sent[sent.size() - 1 - rng.below(std::min<size_t>(sent.size(), 4))]};
}

std::vector<verify::Violation> AccessRecord::check(const verify::Truth& truth) const {
  AccessLogReader reader(*this);
  std::vector<verify::AccessTables> log(1);
  for (const AccessEntry& entry : observer->access_log()) log.push_back(reader.convert(entry));
  std::vector<verify::AccessUse> all = uses;
  for (const auto& [revision, principal] : observer->writers()) {
    const auto [user, password] = reader.login_of(principal);
    for (const verify::Change& change : truth.changes(revision)) {
      all.push_back({verify::AccessUse::Kind::Change, user, password, true, change.key, "", revision});
    }
  }
  return verify::check_access(log, all);
}

}  // namespace witan::sim
