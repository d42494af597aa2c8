#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "services/status/rules.h"

namespace witan::health::rules {
namespace {

constexpr int64_t kDay_s = 86'400;
constexpr int64_t kCertificateNotice_s = 30 * kDay_s;
// Many tools renew a certificate with 30 days left, so an alert waits longer than a warning.
constexpr int64_t kUrgentNotice_s = 14 * kDay_s;
constexpr std::string_view kCopyClusterFile = "copy the current cluster file there, and restart one member at a time";

std::string time_left_text(int64_t left_s) {
  return left_s < 2 * kDay_s ? fmt::format("{} minutes", left_s / 60) : fmt::format("{} days", left_s / kDay_s);
}

struct Expiry {
  std::string member;
  std::string what;
  int64_t left_s = 0;
};

std::vector<Expiry> expiries_in(const ClusterStatus& cluster) {
  std::vector<Expiry> out;
  for (const MemberStatus& member : cluster.members) {
    if (member.certificate_left_s) out.push_back({name_of(member), "a certificate", *member.certificate_left_s});
  }
  for (const MemberStatus& member : cluster.members) {
    if (member.authority_left_s) out.push_back({name_of(member), "the CA", *member.authority_left_s});
  }
  return out;
}

Case rotation_case(std::string state, std::string_view step) {
  return {{}, {{"state", std::move(state)}, {"step", std::string(step)}}};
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

Cases missed_steps(const MembersByTrust& files) {
  Cases cases;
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
      cases.push_back(rotation_case("the dropped CA and key still give access at " + names, kCopyClusterFile));
    } else {
      cases.push_back(rotation_case(fmt::format("the step `{}` has not reached {}", missed, names), kCopyClusterFile));
    }
  }
  // For example, two operators have each run the step `add` on a copy of their own.
  if (newest.size() < 2) return cases;
  cases.push_back(
      rotation_case(fmt::format("the cluster files of {} have different CAs", fmt::join(newest, " and of ")),
                    "give all members the same file before the next step"));
  return cases;
}

Case due_step(const Trust& trust, const std::vector<std::string>& unknown) {
  const std::string step =
      unknown.empty() ? fmt::format("their next step is `{}`, see `witan cluster rotate --help`",
                                    trust.signer == trust.oldest ? "switch" : "drop")
                      : fmt::format("check the cluster file of {} before the next step", fmt::join(unknown, ", "));
  return rotation_case("the members trust both the old and the new CA", step);
}

}  // namespace

Cases certificate_expired(const ClusterStatus& cluster) {
  Cases cases;
  for (const Expiry& one : expiries_in(cluster)) {
    if (one.left_s < 0) cases.push_back({{one.member}, {{"what", one.what}}});
  }
  return cases;
}

Cases certificate_expires(const ClusterStatus& cluster) {
  Cases cases;
  for (const Expiry& one : expiries_in(cluster)) {
    if (one.left_s < 0 || one.left_s >= kCertificateNotice_s) continue;
    const char* const urgent = one.left_s < kUrgentNotice_s ? "true" : "false";
    cases.push_back({{one.member}, {{"what", one.what}, {"time", time_left_text(one.left_s)}, {"urgent", urgent}}});
  }
  return cases;
}

// Clients pass a server with a foreign certificate, so that server hides no fault.
Cases foreign_certificate(const ClusterStatus& cluster) {
  Cases cases;
  for (const MemberStatus& server : cluster.refusing_at_name) {
    if (server.fails_tls) cases.push_back({{}, {{"address", server.address}, {"reason", server.error}}});
  }
  return cases;
}

// A member that is two steps of a rotation behind shares no CA with the operator's context, and so reports nothing.
Cases tls_fails(const ClusterStatus& cluster) {
  if (cluster.newest_where([](const MemberStatus& one) { return one.trust.has_value(); }) == nullptr) return {};
  Cases cases;
  for (const MemberStatus& member : cluster.members) {
    if (member.listed && member.fails_tls) cases.push_back({{name_of(member)}, {}});
  }
  return cases;
}

Cases rotation_unfinished(const ClusterStatus& cluster) {
  MembersByTrust files;
  std::vector<std::string> unknown;
  for (const MemberStatus& member : cluster.members) {
    if (member.listed) (member.answers() && member.trust ? files[*member.trust] : unknown).push_back(name_of(member));
  }
  if (files.size() > 1) return missed_steps(files);
  if (files.empty() || !files.begin()->first.has_two()) return {};
  return {due_step(files.begin()->first, unknown)};
}

Cases mesh_signer_expires(const ClusterStatus& cluster) {
  return members_where(cluster, [](const MemberStatus& member) {
    return member.mesh_signer_left_s.value_or(kUrgentNotice_s) < kUrgentNotice_s;
  });
}

}  // namespace witan::health::rules
