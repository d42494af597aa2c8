// `witan quota`.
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

// Prints all quotas, or only the quota of the argument PREFIX.
int list_quotas(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<std::string> answer = call_member(client, "/witan.Quotas/List", "", client::Api::Effect::Reads);
  if (!answer) return fail_reading(command, "list the quotas", answer.error());
  const auto list = parse_response<witanpb::QuotaList>(*answer);
  if (!list) return fail_without_advice("list the quotas", list.error());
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

// Without any limit, removes the quota.
int change_quota(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  witanpb::Quota quota;
  if (arguments.has("--memory")) {
    quota.set_prefix_with_memory(arguments.text("PREFIX"));
    quota.set_limits_memory(true);
    quota.set_max_memory(arguments.number("--memory", 0));
  } else {
    quota.set_prefix(arguments.text("PREFIX"));
  }
  quota.set_max_bytes(arguments.number("--bytes", kUnlimited));
  quota.set_max_keys(arguments.number("--keys", kUnlimited));
  const auto changed =
      call_member(client, "/witan.Quotas/Set", quota.SerializeAsString(), client::Api::Effect::Changes);
  if (changed) return kDone;
  const Error& error = changed.error();
  if (error.code == Code::Unknown || error.code == Code::Timeout) {
    print_error(fmt::format("witan: {}; `witan quota list` shows whether the change was made", error.message));
  } else {
    fail_with(command, "change the quota", error);
  }
  if (error.code == Code::Invalid && quota.limits_memory()) {
    print_error(
        "witan: a member that is too old for --memory gives this answer, too; `witan status` shows the versions");
  }
  return error.code == Code::NotFound ? kMissing : kError;
}

// `quota set` replaces all limits, so a user who only wants to raise one of them loses the others.
void warn_of_dropped_limits(const witanpb::Quota& old, const Arguments& arguments) {
  const auto warn = [&](std::string_view flag, int64_t limit) {
    if (limit == kUnlimited || arguments.has(flag)) return;
    print_error(fmt::format("witan: warning: the earlier limit {} {} is removed, because this command does not name it",
                            flag, limit));
  };
  warn("--bytes", old.max_bytes());
  warn("--keys", old.max_keys());
  warn("--memory", old.limits_memory() ? old.max_memory() : kUnlimited);
}

int set_quota(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<std::string> answer = call_member(client, "/witan.Quotas/List", "", client::Api::Effect::Reads);
  if (!answer) return fail_reading(command, "change the quota", answer.error());
  const int code = change_quota(client, command, arguments);
  if (code != kDone) return code;
  const witanpb::QuotaList before = parse_response<witanpb::QuotaList>(*answer).value_or(witanpb::QuotaList());
  for (const witanpb::Quota& old : before.quotas()) {
    if (old.prefix() == arguments.text("PREFIX")) warn_of_dropped_limits(old, arguments);
  }
  return list_quotas(client, command, arguments);
}

int remove_quota(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const int code = change_quota(client, command, arguments);
  if (code != kDone) return code;
  const std::string prefix = arguments.text("PREFIX");
  if (!command.json) return print_now(fmt::format("removed the quota of {}\n", one_line_of(prefix)));
  wire::JsonWriter out;
  out.open('{').raw(json_field("removed", prefix));
  return print_now(out.close('}').take() + '\n');
}

constexpr std::string_view kQuotaHelp = R"(Examples:
  witan quota set /shop/ --bytes 64MiB --keys 100000
      refuses the writes of all APIs that would take the keys below /shop/ above a limit
  witan quota set /shop/ --keys 200000
      replaces that quota, so the bytes have no limit any more
  witan quota set /shop/ --memory 256MiB
      limits all that the members store for /shop/, with access lists and history
  witan quota set /witan/services/web/ --memory 16MiB
      limits the instances of one service
  witan quota list
      prints the usage and the limits of each prefix
  witan quota remove /shop/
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
            "Set or replace the quota of a prefix.",
            kQuotaHelp,
            {prefix, bytes, keys, memory},
            kNone,
            set_quota,
            {},
            {{"--bytes --keys --memory", Subcommand::Rule::AtLeastOne, "",
              "a quota needs --memory, or --bytes, --keys or both"}}},
           {"list", "Print the quotas with their usage.", kQuotaHelp, {}, kNone, list_quotas},
           {"remove",
            "Remove the quota of a prefix.",
            kQuotaHelp,
            {prefix},
            kNone,
            remove_quota,
            {{"4", "the prefix has no quota"}}}}};
}

}  // namespace witan::cli
