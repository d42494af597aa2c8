// Inquiry: one round of the call Whereabouts, to all machines of a member's seeds and to further addresses. Unlike the
// rounds of MemberFinder, it does not tell where this member is, so it has no effect on the asked servers.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "core/node/consensus/member_finder.h"
#include "foundation/base/guard.h"

namespace witan::node {

class Inquiry {
 public:
  struct Question {
    std::set<std::string> addresses{};  // asked at once, without a wait for DNS
    std::set<std::string> skipped_seeds{};
    Inquirer inquirer{};
    std::optional<Inquirer> inquirer_at_seeds{};  // replaces `inquirer` for the seeds that are not among `addresses`
  };

  // `on_progress` runs after DNS has answered, and after each answer or failure of a server, which has one election
  // timeout. It must not destroy this object. The references must outlive this object.
  Inquiry(const FinderOptions& options, env::Loop& loop, peer::Peers& peers, Question question, Task on_progress);

  Instant begun() const { return begun_; }
  const std::map<std::string, founding::ServerReport>& reports() const { return reports_; }  // by the asked address
  // The addresses of the seeds; empty until DNS has answered.
  const std::set<std::string>& seeds() const { return seeds_; }
  // The addresses of the servers that have no cluster key in common with this member.
  const std::set<std::string>& with_other_key() const { return with_other_key_; }
  bool awaits_any_of(const std::set<std::string>& addresses) const;
  bool is_over() const { return is_resolved_ && awaited_.empty(); }

 private:
  void on_resolved(std::set<std::string> resolved);
  void ask(const std::string& text, const Inquirer& inquirer);

  const FinderOptions& options_;
  peer::Peers& peers_;
  const Question question_;
  const Instant begun_;
  Task on_progress_;
  env::SeedResolver resolver_;
  bool is_resolved_ = false;
  std::set<std::string> seeds_;
  std::set<std::string> awaited_;
  std::set<std::string> with_other_key_;
  std::map<std::string, founding::ServerReport> reports_;
  Guard guard_;
};

}  // namespace witan::node
