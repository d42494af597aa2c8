#include "program/server/node_options.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "foundation/os/memory.h"
#include "program/server/zookeeper_info.h"

namespace witan::server {
namespace {

std::vector<std::string> urls(const config::Config& config) {
  if (!config.etcd.client_urls.empty()) return config.etcd.client_urls;
  // A port that also serves plain text keeps its old URL, because clients without TLS may follow the member list.
  const config::ServerTls* const tls =
      config.tls.of(config::ClientPort::Etcd, config.etcd_listen.value_or(env::Address()));
  const std::string scheme = tls == nullptr || tls->accepts_plain ? "http://" : "https://";
  std::vector<std::string> out;
  for (const env::Address& address : config.etcd_advertise) out.push_back(scheme + address.text());
  return out;
}

// The data may take half of the memory. Stacks, the buffers of the log and the allocator's freed pages take about
// 150 MiB under greedy clients, which the last quarter of a small machine does not cover.
uint64_t budget_of(uint64_t memory) {
  constexpr uint64_t kUncountedBytes = uint64_t{192} << 20;
  const uint64_t left = memory / 2 - std::min(memory / 2, kUncountedBytes);
  return std::clamp(left, memory / 8, memory / 4);
}

node::MemberWishes wishes_of(const config::Config& config) {
  node::MemberWishes wishes{.zone = config.zone, .leader_priority = config.leader_priority};
  if (config.spare) {
    wishes.vote = node::MemberWishes::Vote::AsSpare;
    wishes.replace_after_ms = static_cast<uint32_t>(config.replace_after / milliseconds(1));
  } else if (config.cluster.file) {
    wishes.vote = node::MemberWishes::Vote::WhenCaughtUp;
    wishes.replace_after_ms = static_cast<uint32_t>(config.replace_after / milliseconds(1));
  } else if (!config.join.empty()) {
    wishes.vote = node::MemberWishes::Vote::WhenCaughtUp;
  }
  return wishes;
}

std::set<std::string> seeds_of(const config::Config& config) {
  std::vector<env::Address> addresses;
  if (config.cluster.file) addresses = config.cluster.file->seeds;
  if (config.founding) addresses = config.founding->seeds;
  for (const config::NamedAddress& member : config.initial_cluster) {
    // By default the list has this server, which must not make a drill look like a seed (core M21).
    if (!config.cluster.file || member.address != config.peer_advertise) addresses.push_back(member.address);
  }
  std::set<std::string> seeds;
  for (const env::Address& address : addresses) seeds.insert(address.text());
  return seeds;
}

}  // namespace

node::Options node_options(const config::Config& config) {
  node::Options out;
  out.name = config.name;
  out.data_dir = config.data_dir;
  out.peer_listen = config.peer_listen.value_or(env::Address());
  out.peer_url = config.peer_advertise->url();
  out.client_urls = urls(config);
  for (const config::NamedAddress& member : config.initial_cluster) {
    out.initial_cluster.push_back({.name = member.name,
                                   .peer_url = member.address.url(),
                                   .number = member.number,
                                   .learner = member.learner,
                                   .zookeeper = member.zookeeper,
                                   .election_port = member.election_port});
  }
  out.join_existing = config.join_existing;
  out.adds_itself = !config.join.empty();
  out.wishes = wishes_of(config);
  if (config.peer_listen) out.seeds = seeds_of(config);
  out.has_cluster_file = config.cluster.file.has_value();
  out.cleared_copy_mark = config.cluster.cleared_copy_mark;
  out.ignored_successor = config.cluster.ignored_successor;
  out.directory_check = seconds(1);
  out.leaves_when_slow = config.slow_leader_handover;
  if (!config.cluster.file) out.token = config.initial_cluster_token;
  out.max_feature_level = config.max_feature_level;
  out.written_at = config.written_at;
  out.heartbeat = config.heartbeat;
  out.election = config.election;
  out.snapshot_entries = config.snapshot_entries;
  out.snapshot_bytes = config.snapshot_bytes;
  // Each API has its own limit for requests. The node's limit is higher, because a command may need some bytes more
  // than its request.
  // A command of the registry has a value twice: in its comparison and in its put.
  const uint64_t of_consul = 2 * std::max(config.consul.options.max_value_bytes, config.consul.options.max_txn_bytes);
  const uint64_t largest = std::max({config.max_request_bytes, config.zookeeper.max_packet, of_consul});
  out.max_request_bytes = largest + largest / 8 + (64u << 10);
  out.slow_request = config.slow_request;
  out.auto_compaction = config.auto_compaction;
  out.history_bytes = static_cast<int64_t>(config.history_bytes);
  const uint64_t allowed = os::process_memory_limit().value_or(os::MemoryLimit{os::usable_memory(), ""}).bytes;
  out.memory_quota = static_cast<int64_t>(config.memory_quota.value_or(allowed / 2));
  if (!config.memory_quota) out.max_kept_quota = static_cast<int64_t>(os::usable_memory() / 2);
  if (const uint64_t memory = os::usable_memory(); memory != 0) {
    out.client_memory = env::MemoryBudget(budget_of(memory));
    out.client_memory.borrow_from_state(memory / 2);
    out.max_tail_bytes = std::min<size_t>(out.max_tail_bytes, memory / 64);
  }
  if (config.client_memory != 0) out.client_memory = env::MemoryBudget(config.client_memory);
  if (config.zookeeper.listen) {
    out.zookeeper = config.zookeeper.advertise->text();
    out.enforce_znode_quotas = config.zookeeper.enforce_quota;
    // A renewal may be delayed by up to two report intervals before it reaches the leader.
    out.idle_scan = config.zookeeper.container_check;
    out.session_allowance = 2 * zookeeper_options(config).report_interval();
  }
  return out;
}

}  // namespace witan::server
