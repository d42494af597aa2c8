#include "core/node/consensus/inquiry.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "foundation/env/tls_rejection.h"

namespace witan::node {

Inquiry::Inquiry(const FinderOptions& options, env::Loop& loop, peer::Peers& peers, Question question, Task on_progress)
    : options_(options), peers_(peers), question_(std::move(question)), begun_(loop.now()),
      on_progress_(std::move(on_progress)), resolver_(loop, options.names) {
  for (const std::string& address : question_.addresses) ask(address, question_.inquirer);
  resolver_.resolve(options.seeds, [this](std::set<std::string> resolved) { on_resolved(std::move(resolved)); });
}

bool Inquiry::awaits_any_of(const std::set<std::string>& addresses) const {
  return std::ranges::any_of(addresses, [this](const std::string& address) { return awaited_.contains(address); });
}

void Inquiry::on_resolved(std::set<std::string> resolved) {
  is_resolved_ = true;
  seeds_ = std::move(resolved);
  seeds_.merge(seeds_without_names(options_));
  for (const std::string& seed : seeds_) {
    if (!question_.addresses.contains(seed) && !question_.skipped_seeds.contains(seed))
      ask(seed, question_.inquirer_at_seeds.value_or(question_.inquirer));
  }
  on_progress_();
}

void Inquiry::ask(const std::string& text, const Inquirer& inquirer) {
  const Result<env::Address> address = env::parse_address(text);
  if (!address) return;
  awaited_.insert(text);
  auto answered = [this, text](const peer::CallResult& reply) {
    awaited_.erase(text);
    if (!reply && reply.error().message.contains(env::kNoCommonKey)) with_other_key_.insert(text);
    if (auto report = founding::decode_report(reply ? reply->view() : "")) reports_.emplace(text, std::move(*report));
    on_progress_();
  };
  peers_.call_address(*address, whereabouts_call(inquirer), options_.election, guard_.wrap(std::move(answered)));
}

}  // namespace witan::node
