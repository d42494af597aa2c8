#include "api/consul/prepared/execution.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include <absl/strings/match.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/consul/acl/gate.h"
#include "api/consul/codec.h"
#include "api/consul/federation/forwarding.h"
#include "api/consul/link/extract.h"
#include "api/consul/link/protocol.h"
#include "api/consul/prepared/definition.h"
#include "api/consul/prepared/query_meta.h"
#include "foundation/wire/consul_failover.h"
#include "services/dns/part.h"

namespace witan::api::consul {
namespace {

struct SelectOrder {
  QuerySelection selection;
  bool for_dns = false;
  uint64_t limit = 0;  // 0: none
  std::string near;    // a node; may be empty
  uint64_t seed = 0;   // for the order of the instances
};

bool has_pairs(const wire::TextMap& meta, const wire::TextMap& wanted) { return std::ranges::includes(meta, wanted); }

bool is_selected(const QuerySelection& selection, const registry::Instance& instance) {
  const auto meets = [&](const std::string& tag) {
    const bool excludes = tag.starts_with('!');
    const auto is_same = [name = tag.substr(excludes ? 1 : 0)](const std::string& one) {
      return absl::EqualsIgnoreCase(one, name);
    };
    return std::ranges::any_of(instance.service->tags, is_same) != excludes;
  };
  return instance.status() <= (selection.only_passing ? registry::Status::Passing : registry::Status::Warning) &&
         std::ranges::all_of(selection.tags, meets) && has_pairs(instance.node->meta, selection.node_meta) &&
         has_pairs(instance.service->meta, selection.service_meta);
}

// A JSON list, which has no rows if nothing is selected.
Reply select_instances(const View& view, const Clearance& clearance, const SelectOrder& order) {
  const QuerySelection& selection = order.selection;
  const registry::Catalog& catalog = view.catalog();
  std::vector<registry::Instance> found;
  for (registry::Instance& one :
       selection.connect ? catalog.mesh_instances(selection.service) : catalog.instances(selection.service)) {
    std::erase_if(one.checks, [&](const registry::CheckPtr& check) {
      return std::ranges::count(selection.ignored_checks, check->id) > 0;
    });
    const bool is_usable =
        !order.for_dns || !view.options().dns.only_passing || one.status() == registry::Status::Passing;
    if (is_usable && clearance.sees(*one.service) && is_selected(selection, one)) found.push_back(std::move(one));
  }
  Rng(order.seed).shuffle(std::span(found));
  std::ranges::partition(
      found, [&](const registry::Instance& one) { return absl::EqualsIgnoreCase(one.node->name, order.near); });
  if (order.limit > 0 && found.size() > order.limit) found.resize(order.limit);
  if (order.for_dns) return records_reply(std::move(found));
  return *list_reply(std::move(found), "",
                     [dc = view.options().datacenter, most = view.options().memory.step_limit()](const auto& one) {
                       return instance_json(one, dc, most);
                     });
}

class Execution final : public Wait {
 public:
  Execution(Request request, Context& context, bool for_dns, Respond respond)
      : request_(std::move(request)), context_(context), order_{.for_dns = for_dns}, respond_(std::move(respond)) {}

  // May respond within the call.
  void start(std::string name, bool is_stale) {
    auto run = [this, name = std::move(name)](const Result<>& synced) {
      const Result<> begun = synced ? begin(name) : synced;
      if (!begun && order_.for_dns && begun.error().code != Code::Unavailable)
        return finish(json_reply(dns::part_head("") + "[]}"));
      if (!begun) return finish(begun.error());
      const View& view = context_.live.view();
      Reply own = select_instances(view, request_.clearance, order_);
      own.rows > 0 ? succeed(view.options().datacenter, std::move(own)) : ask_next();
    };
    is_stale&& context_.live.view().ready() ? run({}) : context_.live.sync(guard_.wrap(std::move(run)));
  }

 private:
  Result<> begin(const std::string& name) {
    const View& view = context_.live.view();
    const wire::Target& target = request_.target;
    query_ = TRY(resolve_query(view, name));
    order_.selection = query_.selection;
    if (!target.get("connect").empty())
      order_.selection.connect |= TRY(parse_flag(target.get("connect"), "Bad connect"));
    if (target.has("limit")) order_.limit = TRY(parse_number(target.get("limit"), "Bad limit"));
    order_.near = target.get("near").empty() ? query_.near : target.get("near");
    if (order_.near == "_agent") order_.near = agent_node(view, request_.caller).name;
    order_.seed = view.options().seed + static_cast<uint64_t>(context_.loop.now().ns);
    TRY(take_rights_of_query());
    const Federation::Datacenters known = context_.federation->datacenters();
    for (size_t i = 1; i < known.size() && i <= query_.nearest; ++i) candidates_.push_back(known[i].name);
    for (const std::string& one : query_.datacenters) {
      const bool is_other = one != view.options().datacenter && context_.federation->knows(one);
      if (is_other && std::ranges::count(candidates_, one) == 0) candidates_.push_back(one);
    }
    return {};
  }

  Result<> take_rights_of_query() {
    if (query_.token.empty() || !context_.gate.enforces()) return {};
    const auth::Token* const token = context_.gate.access().judge().tables().token(query_.token);
    if (token == nullptr)
      return fail(Code::Refused, fmt::format("{}: the token of the query was deleted", discovery::kUnknownToken));
    request_.credentials = {.token = token->secret};
    request_.clearance = TRY(context_.gate.identify(request_.credentials));
    return {};
  }

  // As in Consul, a datacenter that fails counts like one without instances. Only a header tells the difference.
  void succeed_without_instances() {
    Reply none = json_reply("[]");
    if (!unreachable_.empty())
      none.headers = fmt::format("{}: {}\r\n", wire::kUnreachableHeader, fmt::join(unreachable_, ","));
    succeed(context_.live.view().options().datacenter, std::move(none));
  }

  void ask_next() {
    if (candidates_.empty()) return succeed_without_instances();
    ++failovers_;
    wire::JsonWriter body;
    write_selection(body.open('{').field("ForDNS", order_.for_dns).field("Limit", order_.limit), order_.selection);
    Forwarded forwarded{.datacenter = candidates_.front(),
                        .method = "PUT",
                        .path = std::string(kSelectPath),
                        .headers = caller_headers(request_, context_),
                        .body = body.field("Seed", order_.seed).close('}').take()};
    remote_ = send_to_datacenter(context_, std::move(forwarded), [this](Result<Reply> reply) {
      if (!reply || reply->status >= 500 || reply->status == 429) unreachable_.push_back(candidates_.front());
      if (reply && reply->status == 403) unreachable_.push_back(candidates_.front() + std::string(wire::kDeniedMark));
      Result<std::string> list = body_of(std::move(reply));
      if (list && list->starts_with('[') && list->size() > std::string_view("[]\n").size()) {
        return succeed(candidates_.front(), json_reply(std::move(*list)));
      }
      candidates_.pop_front();
      ask_next();
    });
  }

  void succeed(const std::string& datacenter, Reply list) {
    if (order_.for_dns) {
      list.head.insert(
          0, dns::part_head(datacenter, "", {query_.selection.service, wire::parse_duration(query_.dns_ttl)}));
      list.tail += '}';
      return finish(std::move(list));
    }
    wire::JsonWriter out;
    out.open('{')
        .field("Service", query_.selection.service)
        .key("DNS")
        .open('{')
        .field("TTL", query_.dns_ttl)
        .close('}');
    write_query_meta(out, request_, context_.live, context_.live.view().revision().value);
    list.head.insert(0, out.field("Datacenter", datacenter).field("Failovers", failovers_).key("Nodes").take());
    list.tail += '}';
    list.headers += index_headers(context_.live, context_.live.view().revision().value);
    finish(std::move(list));
  }

  void finish(Result<Reply> reply) { std::exchange(respond_, nullptr)(std::move(reply)); }

  Request request_;
  Context& context_;
  SelectOrder order_;
  Respond respond_;
  PreparedQuery query_;
  std::deque<std::string> candidates_;  // the first one is being asked
  wire::Texts unreachable_;
  size_t failovers_ = 0;
  WaitPtr remote_;
  Guard guard_;
};

}  // namespace

WaitPtr execute_query(std::string_view name, const Request& request, Context& context, Respond respond) {
  auto execution = std::make_unique<Execution>(request, context, false, std::move(respond));
  execution->start(std::string(name), request.target.has("stale") || request.target.has("cached"));
  return execution;
}

WaitPtr execute_for_dns(const Request& request, Context& context, Respond respond) {
  auto execution = std::make_unique<Execution>(request, context, true, std::move(respond));
  execution->start(std::string(request.target.get("query")), true);
  return execution;
}

Result<Reply> select_for_datacenter(const Request& request, const View& view) {
  if (!view.ready()) return fail(Code::Unavailable, "No cluster leader");
  const wire::JsonDocument body(request.body);
  const wire::Json in = body.root();
  const SelectOrder order{read_selection(in), in["ForDNS"].flag(), in["Limit"].number<uint64_t>(), "",
                          in["Seed"].number<uint64_t>()};
  TRY(body.check());
  TRY(check_sight(request.clearance, view, order.selection.service));
  return select_instances(view, request.clearance, order);
}

}  // namespace witan::api::consul
