#include "core/peer/handshake.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::peer {
namespace {

std::optional<std::string> refuse_protocol(const Hello& here, const Hello& there) {
  if (std::max(here.min_protocol, there.min_protocol) <= std::min(here.max_protocol, there.max_protocol)) return {};
  return fmt::format(
      "member {:x} supports peer protocols {} to {}, and member {:x} {} to {}: run versions of witan with a protocol "
      "in common",
      here.member.value, here.min_protocol, here.max_protocol, there.member.value, there.min_protocol,
      there.max_protocol);
}

// Does not apply to joining callers, because a new server must learn of a running cluster of any release, so that it
// starts no second cluster.
std::optional<std::string> refuse_level(const Hello& here, const Hello& there) {
  if (there.feature_level >= here.min_peer_level) return {};
  return fmt::format(
      "member {:x} runs a release without feature level {}, which member {:x} needs: upgrade one release at a time, or "
      "stop all members before you start the new program",
      there.member.value, here.min_peer_level, here.member.value);
}

std::optional<std::string> refuse_directory(const Hello& there, const PeerRecord* record) {
  if (record == nullptr || record->directory_uuid.empty() || record->directory_uuid == there.directory_uuid) return {};
  return fmt::format(
      "member {:x} has data directory {} but joined the cluster with {}: a replaced directory does not have the "
      "member's votes; start it on its old directory, or remove the member and add it again",
      there.member.value, there.directory_uuid.empty() ? "(none)" : there.directory_uuid, record->directory_uuid);
}

}  // namespace

std::optional<std::string> refuse_caller(const Hello& self, const Greeting& caller, const PeerRecord* record,
                                         bool removed, bool has_cluster_file) {
  const Hello& there = caller.hello;
  if (auto why = refuse_protocol(self, there)) return why;
  if (caller.purpose == Purpose::Join) {
    if (there.cluster_id == 0 && there.member == kNoMember) return {};
    return fmt::format("member {:x} asks to join but already belongs to cluster {:x}", there.member.value,
                       there.cluster_id);
  }
  if (self.cluster_id == 0) return "the server there has no data, and is still founding or joining a cluster";
  // With a cluster file, the commands that the later texts advise are not needed.
  if (has_cluster_file && (there.cluster_id != self.cluster_id || there.target != self.member)) {
    return fmt::format("member {} is not at this address, where member {} of {} cluster answers", there.target,
                       self.member, there.cluster_id == self.cluster_id ? "its" : "another");
  }
  if (has_cluster_file && removed) return fmt::format("member {} was removed", there.member);
  if (there.cluster_id != self.cluster_id) {
    return fmt::format(
        "member {:x} belongs to cluster {:x} and member {:x} to cluster {:x}: members of a new cluster "
        "need the same --initial-cluster and --initial-cluster-token, and the same file in a restore or import; a "
        "member that joins needs --initial-cluster-state existing. Correct these, or the peer address, and empty "
        "the data directory of the member that is wrong",
        self.member.value, self.cluster_id, there.member.value, there.cluster_id);
  }
  if (there.target != self.member) {
    return fmt::format("member {:x} was called at an address where member {:x} answers: correct it with member update",
                       there.target.value, self.member.value);
  }
  if (there.member == self.member) {
    return fmt::format("two processes run as member {:x}: stop one of them", self.member.value);
  }
  if (removed) {
    return fmt::format(
        "member {:x} was removed from cluster {:x}; to join again, it needs an empty data directory and a new member "
        "add",
        there.member.value, self.cluster_id);
  }
  if (there.member == kNoMember) return "the member did not send its id";
  if (auto why = refuse_level(self, there)) return why;
  return refuse_directory(there, record);
}

std::optional<std::string> refuse_callee(const Greeting& said, const Hello& answer, const PeerRecord* record) {
  if (auto why = refuse_protocol(said.hello, answer)) return why;
  if (said.purpose == Purpose::Join) return {};
  if (answer.cluster_id != said.hello.cluster_id) {
    return fmt::format(
        "a member of cluster {:x} answers where member {:x} of cluster {:x} was called: correct the address with "
        "member update",
        answer.cluster_id, said.hello.target.value, said.hello.cluster_id);
  }
  if (answer.member != said.hello.target) {
    return fmt::format("member {:x} answers where member {:x} was called: correct the address with member update",
                       answer.member.value, said.hello.target.value);
  }
  if (auto why = refuse_level(said.hello, answer)) return why;
  return refuse_directory(answer, record);
}

}  // namespace witan::peer
