#include "api/agent/trial_sender.h"

#include "api/consul/link/protocol.h"

namespace witan::agent {

void TrialSender::add(const std::string& token, std::string needs) {
  const size_t bytes = token.size() + needs.size();
  if (waiting_bytes_ + bytes > kMaxWaitingBytes) return;
  const bool is_new = waiting_.emplace(token, std::move(needs)).second;
  if (is_new) waiting_bytes_ += bytes;
  send_next();
}

void TrialSender::send_next() {
  if (request_ != nullptr || waiting_.empty()) return;
  const auto& [token, needs] = *waiting_.begin();
  const Blob bytes = link_.encode("PUT", api::consul::kTrialPath, needs, token);
  waiting_bytes_ -= token.size() + needs.size();
  waiting_.erase(waiting_.begin());
  request_ = link_.send({.bytes = [bytes] { return Blob(bytes); }, .repeatable = true, .needs_leader = false},
                        [this](const auto& /*answer*/) {
                          request_.reset();
                          send_next();
                        });
}

}  // namespace witan::agent
