#include "program/main/recover.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/node/membership.h"
#include "core/node/survivor.h"
#include "foundation/base/json.h"
#include "foundation/base/printable.h"

namespace witan::server {
namespace {

// RFC 3339, in UTC.
std::string date(WallTime time) {
  using namespace std::chrono;
  const sys_time<milliseconds> point{milliseconds(time.ms)};
  const sys_days day = floor<days>(point);
  const year_month_day calendar(day);
  const hh_mm_ss clock(floor<seconds>(point - day));
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}Z", static_cast<int>(calendar.year()),
                     static_cast<unsigned>(calendar.month()), static_cast<unsigned>(calendar.day()),
                     clock.hours().count(), clock.minutes().count(), clock.seconds().count());
}

std::string name_of(const node::MemberInfo& member) {
  return member.name.empty() ? fmt::format("{}", member.id) : printable(member.name);
}

std::string url_of(const node::MemberInfo& member) {
  return member.peer_urls.empty() ? "" : " " + printable(member.peer_urls.front());
}

std::string describe(const std::string& data_dir, const node::Survivor& survivor) {
  const store::Store& store = *survivor.store;
  std::string text = fmt::format("{}: member {} ({}) of cluster {:x}\n", data_dir, printable(survivor.identity.name),
                                 survivor.identity.member, survivor.identity.cluster_id);
  text += fmt::format("  last entry    term {}, index {}\n", survivor.last_term, survivor.last_index);
  text += fmt::format("  committed     index {} at least\n", survivor.hard_state.commit);
  text += fmt::format("  newest change {}\n", store.largest_stamp().ms > 0 ? date(store.largest_stamp()) : "none");
  text += fmt::format("  revision      {}, with {} keys\n", store.revision(), store.usage().keys);
  for (const node::MemberInfo& member : node::list_members(survivor.configuration)) {
    const bool stays = member.id == survivor.identity.member;
    text += fmt::format("  {}        {}{}\n", stays ? "stays " : "leaves", name_of(member), url_of(member));
  }
  if (!survivor.warning.empty()) text += fmt::format("Warning: {}.\n", printable(survivor.warning));
  return text;
}

std::string json_of(const std::string& data_dir, const node::Survivor& survivor) {
  const store::Store& store = *survivor.store;
  std::string members;
  for (const node::MemberInfo& member : node::list_members(survivor.configuration)) {
    std::string urls;
    for (const std::string& url : member.peer_urls) urls += (urls.empty() ? "" : ",") + json_string(url);
    members += fmt::format("{}{{\"id\":\"{}\",\"name\":{},\"peerUrls\":[{}],\"stays\":{}}}", members.empty() ? "" : ",",
                           member.id, json_string(member.name), urls, member.id == survivor.identity.member);
  }
  return fmt::format(
      "{{\"dataDir\":{},\"name\":{},\"memberId\":\"{}\",\"clusterId\":\"{:x}\",\"lastTerm\":{},\"lastIndex\":{},"
      "\"committedIndex\":{},\"newestChange\":{},\"revision\":{},\"keys\":{},\"members\":[{}]{}}}\n",
      json_string(data_dir), json_string(survivor.identity.name), survivor.identity.member,
      survivor.identity.cluster_id, survivor.last_term, survivor.last_index, survivor.hard_state.commit,
      store.largest_stamp().ms > 0 ? json_string(date(store.largest_stamp())) : "null", store.revision(),
      store.usage().keys, members, survivor.warning.empty() ? "" : ",\"warning\":" + json_string(survivor.warning));
}

constexpr std::string_view kCompare =
    "Compare with the other members that are left: recover the one whose last entry has the highest term and, where "
    "terms are equal, the highest index.\n";
constexpr std::string_view kRisk =
    "Data that only the leaving members had is lost. Recover only one member; the others join it with empty data "
    "directories.\n";

}  // namespace

Result<> recover(const Recover& options, const node::DiskContext& context, Function<void(std::string_view)>& write,
                 Function<Result<>()> confirm) {
  auto survivor = TRY(node::read_survivor(options.data_dir, context, options.written_at));
  write(options.json ? json_of(options.data_dir, survivor) : describe(options.data_dir, survivor));
  if (options.dry_run) {
    if (!options.json) write(kCompare);
    return {};
  }
  write(kRisk);
  const node::HistoryPlan plan = TRY(node::plan_new_history(*survivor.store, options.new_history));
  write(plan.text());
  if (!options.yes) {
    TRY(confirm());
  }
  const std::string name = printable(survivor.identity.name);
  const auto identity = TRY(node::create_cluster_from_survivor(options.data_dir, context, std::move(survivor),
                                                               plan.revision_bump, plan.steps));
  write(
      fmt::format("{} is the only member of the new cluster {:x}: start it as before, then add others with "
                  "witan member add\n",
                  name, identity.cluster_id));
  return {};
}

}  // namespace witan::server
