#include "core/node/consensus/member_finder.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "core/node/membership.h"

namespace witan::node {

std::string newest_address_of(const raft::Member& member) {
  const MemberRecord record = record_of(member);
  const bool is_listed = record.moved_to.empty() && !record.peer_urls.empty();
  const Result<env::Address> address = env::parse_address(is_listed ? record.peer_urls.front() : record.moved_to);
  return address ? address->text() : "";
}

std::set<std::string> seeds_without_names(const FinderOptions& options) {
  std::set<std::string> addresses;
  std::ranges::copy_if(options.seeds, std::inserter(addresses, addresses.end()), [](const std::string& seed) {
    return env::is_ip_address(env::parse_address(seed).value_or(env::Address()).host);
  });
  return addresses;
}

MemberFinder::MemberFinder(const FinderOptions& options, RaftDriver& driver, peer::Peers& peers, peer::Handler& handler,
                           Logger log)
    : options_(options), driver_(driver), peers_(peers), handler_(handler), log_(std::move(log)),
      resolver_(driver.loop(), options.names), timer_(driver.loop()) {
  if (!options.seeds.empty()) search_later();
}

void MemberFinder::answer(const peer::Call& call, std::optional<founding::ServedSpan> served, peer::Responder respond) {
  const Result<Inquirer> caller = decode_inquirer(call.payload.view());
  if (!caller) return respond(encode_refusal(caller.error()));
  founding::ServerReport report = options_.own;
  report.served = served;
  report.clock = driver_.loop().wall();
  for (const raft::Member& member : driver_.raft().configuration().members) {
    const MemberRecord record = record_of(member);
    const std::string address = newest_address_of(member);
    if (!address.empty()) report.members.push_back({member.id, {address, record.name, record.directory_uuid}});
  }
  if (caller->cluster_id == report.cluster_id) {
    const raft::Configuration& certain = driver_.raft().committed_configuration();  // core M1c
    report.caller_is_removed =
        certain.find(caller->id) == nullptr && std::ranges::binary_search(certain.removed, caller->id);
    if (const Result<env::Address> address = env::parse_address(caller->address))
      peers_.suggest_address(caller->id, *address);
  }
  if (caller->starting_cluster != report.cluster_id) return respond(Blob(encode_report(report)));
  auto checked = [report, respond = std::move(respond)](const std::optional<env::Address>& original) mutable {
    if (original) report.original = original->text();
    respond(Blob(encode_report(report)));
  };
  peers_.find_original(caller->starting_member, caller->incarnation, std::move(checked));
}

void MemberFinder::search_later() {
  timer_.start(driver_.options().election, [this] { search(); });
}

void MemberFinder::search() {
  const bool is_lost = driver_.status().leader == kNoMember;
  if (!is_lost && !(options_.invites && driver_.is_leader())) return search_later();
  std::set<std::string> addresses;
  for (const raft::Member& member : driver_.raft().configuration().members) {
    if (member.id == driver_.self()) continue;
    if (is_lost || !peers_.connected(member.id)) addresses.insert(newest_address_of(member));
  }
  if (!is_lost && addresses.empty()) return search_later();
  addresses.merge(std::exchange(heard_of_, {}));
  addresses.merge(seeds_without_names(options_));
  resolver_.resolve(options_.seeds, [this, addresses](std::set<std::string> resolved) mutable {
    resolved.merge(addresses);
    ask(std::move(resolved));
  });
}

void MemberFinder::ask(std::set<std::string> addresses) {
  constexpr Duration kTimeout = seconds(3);
  const founding::ServerReport& own = options_.own;
  addresses.erase(own.self.address);
  for (const std::string& text : addresses) {
    const Result<env::Address> address = env::parse_address(text);
    if (!address) continue;
    ++unanswered_;
    peers_.call_address(*address, whereabouts_call({own.cluster_id, own.id, own.self.address}), kTimeout,
                        [this, address = *address](const peer::CallResult& reply) {
                          if (const auto report = founding::decode_report(reply ? reply->view() : ""))
                            on_report(address, *report);
                          --unanswered_;
                          if (unanswered_ == 0) search_later();
                        });
  }
  if (unanswered_ == 0) search_later();
}

// Only the address of the answering server is passed to the transport. The addresses in its report may be outdated, so
// the next round asks there first.
void MemberFinder::on_report(const env::Address& address, const founding::ServerReport& report) {
  constexpr Duration kWarningInterval = seconds(60);
  if (report.cluster_id != options_.own.cluster_id) {
    if (report.cluster_id == 0 || driver_.loop().now() < next_warning_) return;
    next_warning_ = driver_.loop().now() + kWarningInterval;
    return log_.warn("the server at {} is a member of another cluster, {:x}", address.text(), report.cluster_id);
  }
  if (report.caller_is_removed) return handler_.on_removed();
  peers_.suggest_address(report.id, address);
  for (const founding::ReportedMember& member : report.members) {
    if (heard_of_.size() < founding::kMostServers) heard_of_.insert(member.server.address);
  }
}

}  // namespace witan::node
