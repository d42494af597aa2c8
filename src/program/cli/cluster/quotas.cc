// `witan quota`.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/printable.h"
#include "foundation/proto/etcd/quota.pb.h"
#include "foundation/wire/json.h"
#include "program/cli/actions.h"
#include "program/cli/cluster/calls.h"
#include "program/cli/key_text.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"

namespace witan::cli {

namespace {

constexpr int64_t kUnlimited = -1;

// Like the keys of other commands, a prefix that is not UTF-8 has a field of its own.
std::string quota_json(const witanpb::Quota& quota) {
  wire::JsonWriter out;
  out.open('{').raw(json_field("prefix", quota.prefix()));
  out.field("bytes", quota.bytes()).field("keys", quota.keys());
  if (quota.max_bytes() != kUnlimited) out.field("max_bytes", quota.max_bytes());
  if (quota.max_keys() != kUnlimited) out.field("max_keys", quota.max_keys());
  if (quota.limits_memory()) {
    out.field("memory", quota.memory()).field("history", quota.history()).field("max_memory", quota.max_memory());
  }
  return out.close('}').take() + '\n';
}

std::vector<std::string> quota_cells(const witanpb::Quota& quota) {
  const auto limit = [](int64_t number) { return number == kUnlimited ? "-" : std::to_string(number); };
  const auto memory = [&](int64_t number) { return quota.limits_memory() ? std::to_string(number) : "-"; };
  return {one_line_of(quota.prefix()),  std::to_string(quota.bytes()), limit(quota.max_bytes()),
          std::to_string(quota.keys()), limit(quota.max_keys()),       memory(quota.memory()),
          memory(quota.max_memory()),   memory(quota.history())};
}

Result<witanpb::QuotaList> read_quotas(const Client& client) {
  return parse_response<witanpb::QuotaList>(
      TRY(call_member(client, "/witan.Quotas/List", "", client::Api::Effect::Reads)));
}

// Prints all quotas, or only the quota of the argument PREFIX.
int list_quotas(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<witanpb::QuotaList> list = read_quotas(client);
  if (!list) return fail_reading(command, "list the quotas", list.error());
  std::string json;
  std::vector<std::vector<std::string>> lines = {
      {"PREFIX", "BYTES", "MAX BYTES", "KEYS", "MAX KEYS", "MEMORY", "MAX MEMORY", "HISTORY"}};
  for (const witanpb::Quota& quota : list->quotas()) {
    if (arguments.has("PREFIX") && arguments.text("PREFIX") != quota.prefix()) continue;
    json += quota_json(quota);
    lines.push_back(quota_cells(quota));
  }
  return print_now(command.json ? json : table(lines));
}

struct PrefixLimits {
  int64_t bytes = kUnlimited;
  int64_t keys = kUnlimited;
  int64_t memory = kUnlimited;
};

// The member replaces all limits of a prefix together, so a command that names only some of them reads the others.
Result<PrefixLimits> present_limits(const Client& client, const std::string& prefix) {
  const witanpb::QuotaList list = TRY(read_quotas(client));
  const auto found = std::ranges::find(list.quotas(), prefix, &witanpb::Quota::prefix);
  if (found == list.quotas().end()) return PrefixLimits();
  return PrefixLimits{found->max_bytes(), found->max_keys(), found->limits_memory() ? found->max_memory() : kUnlimited};
}

// Without any limit, removes the quota.
int change_quota(const Client& client, const ClientCommand& command, const std::string& prefix, PrefixLimits limits) {
  witanpb::Quota quota;
  if (limits.memory != kUnlimited) {
    quota.set_prefix_with_memory(prefix);
    quota.set_limits_memory(true);
    quota.set_max_memory(limits.memory);
  } else {
    quota.set_prefix(prefix);
  }
  quota.set_max_bytes(limits.bytes);
  quota.set_max_keys(limits.keys);
  const auto changed =
      call_member(client, "/witan.Quotas/Set", quota.SerializeAsString(), client::Api::Effect::Changes);
  if (changed) return kDone;
  const Error& error = changed.error();
  if (error.code == Code::Unknown || error.code == Code::Timeout) {
    print_error(fmt::format("witan: {}; `witan quota list` shows whether the change was made", error.message));
  } else {
    fail_with(command, "change the quota", error);
  }
  return error.code == Code::NotFound ? kMissing : kError;
}

int set_quota(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<PrefixLimits> old = present_limits(client, arguments.text("PREFIX"));
  if (!old) return fail_reading(command, "change the quota", old.error());
  const PrefixLimits limits{arguments.number("--bytes", old->bytes), arguments.number("--keys", old->keys),
                            arguments.number("--memory", old->memory)};
  const int code = change_quota(client, command, arguments.text("PREFIX"), limits);
  return code == kDone ? list_quotas(client, command, arguments) : code;
}

int remove_limits(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  Result<PrefixLimits> limits = present_limits(client, arguments.text("PREFIX"));
  if (!limits) return fail_reading(command, "change the quota", limits.error());
  if (arguments.has("--bytes")) limits->bytes = kUnlimited;
  if (arguments.has("--keys")) limits->keys = kUnlimited;
  if (arguments.has("--memory")) limits->memory = kUnlimited;
  const int code = change_quota(client, command, arguments.text("PREFIX"), *limits);
  return code == kDone ? list_quotas(client, command, arguments) : code;
}

int remove_quota(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  if (arguments.has("--bytes") || arguments.has("--keys") || arguments.has("--memory"))
    return remove_limits(client, command, arguments);
  const std::string prefix = arguments.text("PREFIX");
  const int code = change_quota(client, command, prefix, {});
  if (code != kDone) return code;
  if (!command.json) return print_now(fmt::format("removed the quota of {}\n", one_line_of(prefix)));
  wire::JsonWriter out;
  out.open('{').raw(json_field("removed", prefix));
  return print_now(out.close('}').take() + '\n');
}

constexpr std::string_view kQuotaHelp = R"(Examples:
  witan quota set /shop/ --bytes 64MiB --keys 100000
      refuses the writes of all APIs that would take the keys below /shop/ above a limit
  witan quota set /shop/ --keys 200000
      raises the limit of the keys, and keeps the limit of the bytes
  witan quota set /shop/ --memory 256MiB
      limits all that the members store for /shop/, with access lists and history
  witan quota set /witan/services/web/ --memory 16MiB
      limits the instances of one service
  witan quota list
      prints the usage and the limits of each prefix
  witan quota remove /shop/ --keys
      removes one limit; without a flag, the command removes the whole quota
)";

}  // namespace

CommandFamily quota_commands() {
  using Kind = Parameter::Kind;
  const Parameter prefix{.name = "PREFIX", .kind = Kind::Name, .help = "the beginning of the keys", .required = true};
  const Parameter bytes{"--bytes", Kind::Bytes, "the limit for the keys and their values, without history", "SIZE"};
  const Parameter keys{"--keys", Kind::Number, "the limit for the number of keys", "N"};
  const Parameter memory{"--memory", Kind::Bytes, "the limit for keys, values, metadata and history", "SIZE"};
  constexpr auto kNone = Subcommand::Program::None;
  return {"quota",
          "Limit the bytes, the keys and the memory of a prefix.",
          {{"set",
            "Set limits of a prefix, and keep its other limits.",
            kQuotaHelp,
            {prefix, bytes, keys, memory},
            kNone,
            set_quota,
            {},
            {{"--bytes --keys --memory", Subcommand::Rule::AtLeastOne, "",
              "a quota needs --memory, or --bytes, --keys or both"}}},
           {"list", "Print the quotas with their usage.", kQuotaHelp, {}, kNone, list_quotas},
           {"remove",
            "Remove the quota of a prefix, or some of its limits.",
            kQuotaHelp,
            {prefix,
             {"--bytes", Kind::Switch, "only the limit of the bytes"},
             {"--keys", Kind::Switch, "only the limit of the keys"},
             {"--memory", Kind::Switch, "only the limit of the memory"}},
            kNone,
            remove_quota,
            {{"4", "the prefix has no quota"}}}}};
}

}  // namespace witan::cli
