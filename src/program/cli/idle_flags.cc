#include "program/cli/idle_flags.h"

#include <algorithm>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "program/settings/go_flags.h"

namespace witan::cli {
namespace {

constexpr auto kWith = IdleFlags::When::With;
constexpr auto kWithout = IdleFlags::When::Without;
constexpr std::string_view kFlagsOfConnection = "--context --endpoints --timeout --cacert --cert --key --user --token";
constexpr std::string_view kFlagsOfNewMember =
    "--data-dir --name --peer-listen --peer-advertise --initial-cluster --initial-cluster-token";

// Combinations that a command refuses are not listed.
constexpr IdleFlags kIdleFlags[] = {
    {"", "--token", kWith, "--user"},
    {"get", "--limit", kWithout, "--prefix"},
    {"get", kFlagsOfConnection, kWith, "--from"},
    {"history", kFlagsOfConnection, kWith, "--from"},
    {"undo", "--key-file --history", kWithout, "--from"},
    {"undo", "--all", kWith, "--json"},
    {"elect", "--wait --ttl", kWith, "--observe"},
    {"services", "--limit", kWithout, "--reload"},
    {"grant", "--node", kWithout, "--agent"},
    {"cluster trust", "--force", kWithout, "CONTEXT"},
    {"task list", "--state", kWith, "--workers"},
    {"task schedule", "DATA --time-zone --overlap --priority --tag --attempts --attempt-timeout --backoff --retention",
     kWithout, "--every --cron"},
    {"config follow", "--limit", kWithout, "--check --reload"},
    {"placement show", "--all", kWith, "--json"},
    {"placement plan", "--all", kWith, "--json"},
    {"placement weights", "--all", kWithout, "--dry-run"},
    {"restore", "--hold-writes", kWithout, "--end-sessions"},
    {"recover", "--hold-writes", kWithout, "--end-sessions"},
    {"recover", "--yes --bump-revision --end-sessions --hold-writes", kWith, "--dry-run"},
    {"restore", kFlagsOfNewMember, kWith, "--dry-run"},
    {"restore", "--config --bump-revision --end-sessions --hold-writes", kWith, "--dry-run"},
    {"import etcd", kFlagsOfNewMember, kWith, "--dry-run"},
    {"import etcd", "--bump-revision", kWith, "--dry-run"},
    {"import zookeeper", kFlagsOfNewMember, kWith, "--dry-run"},
    {"backup", kFlagsOfConnection, kWith, "--data-dir"},
    {"export etcd", kFlagsOfConnection, kWith, "--backup"},
    {"export zookeeper", kFlagsOfConnection, kWith, "--backup --data-dir"},
    {"archive", "--keep --full-every --interval --once", kWith, "--verify"},
    {"archive", kFlagsOfConnection, kWith, "--verify"},
    {"mirror", "--to-cacert --to-cert --to-key --to-user", kWith, "--to-context"},
    {"mirror", "--once", kWith, "--verify --promote --demote"},
    {"mirror", "--ttl --metrics-listen", kWith, "--promote"},

    {"", "-token", kWith, "-token-file"},
    {"", "-accessor-id", kWith, "-id"},
    {"", "-var", kWithout, "-templated-policy"},
    {"consul acl auth-method create", "-no-merge", kWithout, ""},
    {"consul acl binding-rule create", "-no-merge", kWithout, ""},
    {"consul acl policy delete", "-name", kWith, "-id"},
    {"consul acl policy read", "-name", kWith, "-id"},
    {"consul acl role delete", "-name", kWith, "-id"},
    {"consul acl role read", "-name", kWith, "-id"},
    {"consul acl token read", "-id -accessor-id", kWith, "-self"},
    {"consul config delete", "-modify-index", kWithout, "-cas"},
    {"consul config write", "-modify-index", kWithout, "-cas"},
    {"consul connect proxy", "-register-id", kWithout, "-register"},
    {"consul kv get", "-base64 -detailed", kWith, "-keys"},
    {"consul kv get", "-separator", kWithout, "-keys"},
    {"consul kv get", "-separator", kWith, "-recurse"},
    {"consul kv put", "-modify-index", kWithout, "-cas"},
    {"consul kv put", "-acquire -release -session", kWith, "-cas"},
    {"consul kv put", "-release", kWith, "-acquire"},
    {"consul kv put", "-session", kWithout, "-acquire -release"},
    {"consul lock", "-try", kWith, "-timeout"},
    {"consul services register", "-id -address -port -tag -meta -kind", kWithout, "-name"},
    {"consul tls ca create", "-additional-name-constraint", kWithout, "-name-constraint"},
};

}  // namespace

std::span<const IdleFlags> idle_flags() { return kIdleFlags; }

std::vector<std::string> idle_flag_warnings(std::string_view command,
                                            const std::function<bool(std::string_view)>& is_given) {
  std::vector<std::string> lines;
  for (const IdleFlags& row : kIdleFlags) {
    if (!row.command.empty() && row.command != command) continue;
    const std::vector<std::string_view> others = config::words_in(row.others);
    const auto other = std::ranges::find_if(others, is_given);
    if ((other != others.end()) != (row.when == kWith)) continue;
    std::string reason =
        row.when == kWith ? fmt::format("with {}", *other) : fmt::format("without {}", fmt::join(others, " or "));
    if (others.empty()) reason = "in this command";
    for (const std::string_view flag : config::words_in(row.flags)) {
      if (is_given(flag)) lines.push_back(fmt::format("witan: warning: {} has no effect {}", flag, reason));
    }
  }
  return lines;
}

}  // namespace witan::cli
