#include "services/status/trust_warnings.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace witan::health {
namespace {

constexpr int64_t kDay_s = 86'400;
constexpr int64_t kCertificateNotice_s = 30 * kDay_s;
constexpr std::string_view kCopyClusterFile = "copy the current cluster file there, and restart one member at a time";

// Returns "9 days". Returns an empty text for a distant expiry, and for a past expiry, which is a problem instead.
std::string time_to_expiry(std::optional<int64_t> left_s) {
  if (!left_s || *left_s < 0 || *left_s >= kCertificateNotice_s) return {};
  return *left_s < 2 * kDay_s ? fmt::format("{} minutes", *left_s / 60) : fmt::format("{} days", *left_s / kDay_s);
}

using MembersByTrust = std::map<Trust, std::vector<std::string>>;

// A rotation from the CA A to the CA B has these files, and the next rotation begins with the last of them:
//
//   step     oldest  newest  signer
//            A       A       A
//   add      A       B       A
//   switch   A       B       B
//   drop     B       B       B
//
// Returns the step that `other` has taken and `own` has not. Returns an empty text if `other` is not ahead.
std::string_view missed_step(const Trust& own, const Trust& other) {
  if (!own.has_two()) return other.has_two() && other.oldest == own.oldest ? "add" : "";
  if (other.oldest == own.newest) return "drop";
  return own.signer == own.oldest && other.signer == own.newest ? "switch" : "";
}

void add_missed_steps(const MembersByTrust& files, std::vector<std::string>& out) {
  std::vector<std::string> newest;  // the members of each file that no other file is ahead of
  for (const auto& [own, members] : files) {
    std::string_view missed;
    for (const auto& other : files) {
      const std::string_view step = missed_step(own, other.first);
      if (missed.empty() || step == "drop") missed = step;
    }
    const std::string names = fmt::format("{}", fmt::join(members, ", "));
    if (missed.empty()) {
      newest.push_back(names);
    } else if (missed == "drop") {
      out.push_back(fmt::format("the rotation is unfinished: the dropped CA and key still give access at {}; {}", names,
                                kCopyClusterFile));
    } else {
      out.push_back(fmt::format("the rotation is unfinished: the step `{}` has not reached {}; {}", missed, names,
                                kCopyClusterFile));
    }
  }
  // For example, two operators have each run the step `add` on a copy of their own.
  if (newest.size() < 2) return;
  out.push_back(
      fmt::format("the cluster files of {} have different CAs: give all members the same file before the "
                  "next step of a rotation",
                  fmt::join(newest, " and of ")));
}

std::string due_step_text(const Trust& trust, const std::vector<std::string>& unknown) {
  constexpr std::string_view kState = "the rotation is unfinished: the members trust both the old and the new CA";
  if (!unknown.empty()) {
    return fmt::format("{}; check the cluster file of {} before the next step", kState, fmt::join(unknown, ", "));
  }
  return fmt::format("{}; their next step is `{}`, see `witan cluster rotate --help`", kState,
                     trust.signer == trust.oldest ? "switch" : "drop");
}

}  // namespace

void add_expiry_warnings(const ClusterStatus& cluster, std::vector<std::string>& out) {
  std::map<std::string, std::vector<std::string>> authorities;  // the members by the end of the sentence
  for (const MemberStatus& member : cluster.members) {
    if (const std::string left = time_to_expiry(member.certificate_left_s); !left.empty()) {
      out.push_back(fmt::format("a certificate of {} expires in {}", name_of(member), left));
    }
    if (const std::string left = time_to_expiry(member.authority_left_s); !left.empty()) {
      authorities[left + (member.trust ? "; see `witan cluster rotate --help`" : "")].push_back(name_of(member));
    }
  }
  for (const auto& [ending, names] : authorities) {
    out.push_back(fmt::format("the CA of {} expires in {}", fmt::join(names, ", "), ending));
  }
}

void add_rotation_warnings(const ClusterStatus& cluster, std::vector<std::string>& out) {
  MembersByTrust files;
  std::vector<std::string> unknown;
  std::vector<std::string> rejecting;
  for (const MemberStatus& member : cluster.members) {
    if (!member.listed) continue;
    (member.answers() && member.trust ? files[*member.trust] : unknown).push_back(name_of(member));
    if (member.fails_tls) rejecting.push_back(name_of(member));
  }
  if (files.empty()) return;
  // A member that is two steps behind shares no CA with the operator's context, and so reports nothing.
  if (!rejecting.empty()) {
    out.push_back(
        fmt::format("TLS fails only with {}; check the clock there, and if a step of a rotation is missing there, {}",
                    fmt::join(rejecting, ", "), kCopyClusterFile));
  }
  if (files.size() > 1) return add_missed_steps(files, out);
  if (const Trust& trust = files.begin()->first; trust.has_two()) out.push_back(due_step_text(trust, unknown));
}

}  // namespace witan::health
