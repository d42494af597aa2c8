#include "program/server/founding/entrance.h"

#include <memory>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/consul/members/server_report.h"
#include "core/node/bootstrap.h"
#include "core/node/data_directory.h"
#include "core/node/founding/first_start.h"
#include "foundation/env/replace_file.h"
#include "program/server/founding/bootstrap_server.h"
#include "program/server/founding/http_messenger.h"
#include "program/server/founding/startup_wait.h"

namespace witan::server::founding {
namespace {

using node::founding::Candidacy, node::founding::Founder, node::founding::BootstrapState, node::founding::Verdict;
using node::founding::erase_candidacy;

constexpr std::string_view kSingleToken = "witan-cluster";  // the default of node::Options

std::string peer_url_of(const std::string& address) { return "http://" + address; }

template <class Addresses>
node::Options joining_at(const Addresses& addresses, node::Options options) {
  options.join_existing = true;
  options.initial_cluster.clear();
  for (const std::string& address : addresses) options.initial_cluster.push_back({address, peer_url_of(address)});
  return options;
}

// An empty file in the data directory of a server that has come back after its replacement. The server is a spare at
// each later start, although its settings are those of a voter.
std::string spare_mark_in(const std::string& directory) { return directory + "/replaced"; }

Result<bool> has_spare_mark(env::Disk& disk, const std::string& directory) {
  const auto file = disk.open(spare_mark_in(directory), env::OpenMode::Read);
  if (!file && file.error().code != Code::NotFound) return file.error();
  return file.has_value();
}

// Deletes the identity of a removed member. The mark is written first, because only the old identity shows the
// replacement after a crash.
Result<> forget_former_member(env::Disk& disk, const std::string& directory, bool as_spare) {
  const bool is_marked = TRY(has_spare_mark(disk, directory));
  if (as_spare) TRY(env::replace_file(disk, directory, spare_mark_in(directory), ""));
  if (!as_spare && is_marked) TRY(disk.remove(spare_mark_in(directory)));
  return disk.remove(directory + "/identity");
}

}  // namespace

Entrance::Entrance(const config::Config& config, Parts parts)
    : config_(config), parts_(parts), log_(parts.environment.log, "founding") {
  setup_.peers = &parts_.environment.network;
  if (!config.founding || config.join_existing) return;
  setup_.address = setup_.address_if_alone = *config.peer_advertise;
  setup_.server_port = config.founding->server_port;
  if (config.founding->expect == 1) setup_.address_if_alone.port = config.founding->server_port;
}

std::set<std::string> Entrance::seeds() const {
  std::set<std::string> out = {config_.peer_advertise->text()};
  for (const env::Address& seed : config_.founding->seeds) out.insert(seed.text());
  return out;
}

Result<std::optional<node::Options>> Entrance::enter(node::Options options) {
  if (!config_.founding) {
    TRY(check_first_start(options));
    return std::optional(std::move(options));
  }
  if (config_.join_existing) return std::optional(joining_at(seeds(), std::move(options)));
  env::Disk& disk = parts_.environment.disk;
  const auto lock = TRY(node::lock_directory(options, disk));
  TRY(node::check_unfinished_change(disk, options.data_dir));
  const std::optional<node::Identity> identity = TRY(node::read_identity(disk, options.data_dir));
  if (identity && !identity->removed) return std::optional(std::move(options));
  const size_t expect = config_.founding->expect;
  if (identity || expect != 1 || seeds().size() > 1) {
    BootstrapState known = TRY(recall(identity));
    const std::optional<Verdict> verdict = TRY(search(std::move(known)));
    if (!verdict) return std::optional<node::Options>();
    if (verdict->step == Verdict::Step::Join) {
      log_.info("joining the cluster of {} as a learner", fmt::join(verdict->members, ", "));
      // The old data is kept until now, so that a server that has left never founds a cluster.
      if (identity) TRY(forget_former_member(disk, options.data_dir, verdict->admission == api::consul::kJoinAsSpare));
      TRY(erase_candidacy(disk, options.data_dir));
      return std::optional(joining_at(verdict->members, std::move(options)));
    }
    log_.info("founding a cluster of {}", fmt::join(addresses_of(verdict->founders), ", "));
    options.initial_cluster = node::first_members(verdict->founders);
    if (verdict->founders.size() > 1) return std::optional(std::move(options));
  }
  options.peer_url = setup_.address_if_alone.url();
  options.initial_cluster = {{options.name, options.peer_url}};
  return std::optional(std::move(options));
}

Result<BootstrapState> Entrance::recall(const std::optional<node::Identity>& removed) const {
  BootstrapState known{.own = {.self = {config_.peer_advertise->text(), config_.name},
                               .datacenter = config_.consul.options.datacenter,
                               .expect = removed ? 0 : config_.founding->expect,
                               .token = config_.initial_cluster_token.value_or(std::string(kSingleToken))},
                       .seeds = seeds()};
  if (removed) {
    known.former_cluster = removed->cluster_id;
    known.former_member = removed->member.value;
    for (const Founder& member : first_members_of(*removed)) {
      if (member.name != config_.name) known.seeds.insert(member.address);
    }
  }
  if (known.own.expect == 0 && known.seeds.size() == 1) {
    return fail(Code::Invalid,
                removed ? fmt::format("this server has left its cluster: name a server of the cluster in -retry-join, "
                                      "or empty {} to found a new cluster",
                                      config_.data_dir)
                        : "a new server needs -retry-join to join a cluster, or -bootstrap-expect to found one");
  }
  if (!config_.peer_listen) {
    return fail(Code::Invalid, "a server without a peer port cannot find other servers: see the warnings above");
  }
  if (known.own.expect == 0) return known;
  Rng rng = Rng(parts_.environment.seed).fork("candidacy");
  Candidacy candidacy = TRY(open_candidacy(parts_.environment.disk, config_.data_dir, known.own.self, rng));
  known.own.self = std::move(candidacy.self);
  known.promised = std::move(candidacy.promised);
  return known;
}

Result<std::optional<Verdict>> Entrance::search(BootstrapState known) {
  os::Loop& loop = parts_.loop;
  const node::Environment& environment = parts_.environment;
  StartupWait wait(loop, parts_.supervisor, log_);
  Verdict result;
  HttpMessenger messenger(loop, environment.network);
  node::founding::Search search({loop, messenger, environment.disk, config_.data_dir, log_, environment.names},
                                std::move(known), [&](const Result<Verdict>& verdict) {
                                  if (verdict) result = *verdict;
                                  wait.end(verdict ? Result<>() : verdict.error());
                                });
  discovery::Options options = config_.consul.options;
  options.name = config_.name;
  options.address = config_.peer_advertise->host;
  BootstrapServer bootstrap_server(loop, search, std::move(options),
                                   {.name = config_.name, .address = *config_.peer_advertise});
  parts_.port.set_registry(bootstrap_server.http_target());
  std::vector<std::unique_ptr<env::Listener>> listeners;
  const auto listen = [&](env::Network& network, const env::Address& address, env::AcceptTarget target) -> Result<> {
    std::vector<env::AcceptTarget> targets;
    targets.push_back(std::move(target));
    listeners.push_back(TRY(network.listen(address, std::move(targets))));
    return {};
  };
  TRY(listen(environment.network, *config_.peer_listen, bootstrap_server.peer_target()));
  if (config_.consul.listen) TRY(listen(parts_.clients, *config_.consul.listen, bootstrap_server.http_target()));
  for (const env::Address& more : config_.consul.more_listen)
    TRY(listen(parts_.clients, more, bootstrap_server.http_target()));
  const bool has_verdict = TRY(wait.run());
  return has_verdict ? std::optional(std::move(result)) : std::nullopt;
}

// Node::prepare() reports the errors of the directory and of the settings.
Result<> Entrance::check_first_start(const node::Options& options) {
  if (options.join_existing || options.initial_cluster.size() < 2) return {};
  const auto present = node::read_identity(parts_.environment.disk, options.data_dir);
  const Result<node::Identity> self = node::make_initial_identity(options, "");
  if (!present || *present || !self) return {};
  Result<> result;
  std::optional<node::founding::FirstStartCheck> check;
  parts_.loop.post([&] {
    check.emplace(options, parts_.environment, *self, [&](Result<> checked) {
      result = std::move(checked);
      parts_.loop.stop();
    });
  });
  parts_.loop.run();
  return result;
}

// Lone members that each list the others are separate clusters, and each of them grants the same lock. After a removal
// or a recovery, the list is only outdated.
Result<> Entrance::check_listed_members(const node::Node& node) const {
  const bool lists_others = config_.initial_cluster.size() > 1 || !config_.join.empty();
  if (!lists_others || !node.was_always_alone()) return {};
  return fail(Code::Invalid,
              fmt::format("{0} belongs to a cluster of only this member, but {1} other members. If this member should "
                          "belong to their cluster, move {0} away. To keep its data, start it without the others in "
                          "its settings, and add them with `witan member add`",
                          config_.data_dir, config_.join.empty() ? "the initial cluster lists" : "--join names"));
}

Result<node::Options> Entrance::settle(node::Options options) {
  if (!config_.founding) return options;
  env::Disk& disk = parts_.environment.disk;
  TRY(erase_candidacy(disk, options.data_dir));
  const node::Identity identity = TRY(node::read_identity(disk, options.data_dir)).value_or(node::Identity());
  if (!identity.initial_configuration.empty()) setup_.founders = first_members_of(identity);
  token_ = identity.token;
  // A cluster that has grown from a single server keeps the token of that server.
  if (token_ == kSingleToken || identity.initial_configuration.empty()) options.token.reset();
  options.peer_port_optional = config_.founding->expect == 1;
  const bool was_replaced = TRY(has_spare_mark(disk, options.data_dir));
  if (was_replaced) {
    log_.info("this server has joined as a spare, because a spare has taken its former place");
    options.wishes.vote = node::MemberWishes::Vote::AsSpare;
    options.wishes.replace_after_ms = static_cast<uint32_t>(config_.replace_after / milliseconds(1));
  }
  return options;
}

Result<> Entrance::check(const node::Node& node) const {
  if (!config_.founding) return check_listed_members(node);
  const size_t expect = config_.founding->expect;
  if (expect == 1 && seeds().size() == 1 && !node.is_alone()) {
    log_.warn("this server founds a second cluster if it loses its disk: replace -bootstrap by -retry-join");
  }
  const bool was_single = token_ == kSingleToken && setup_.founders.size() == 1 && node.is_alone();
  if (expect <= 1 || !was_single) return {};
  return fail(Code::Invalid,
              fmt::format("the data directory {} belongs to a single server (token '{}'), but {} servers are expected: "
                          "start this server with -bootstrap until the others have joined it, or empty the directory",
                          config_.data_dir, token_, expect));
}

std::string Entrance::after_removal(const Error& error) const {
  if (!setup_.address) return error.message;
  return "this server is no member of its cluster any more. Start it again to let it join as a new member";
}

}  // namespace witan::server::founding
