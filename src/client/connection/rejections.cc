#include "client/connection/rejections.h"

namespace witan::client {

void Rejections::on_accepted() {
  has_worked_ = true;
  tried_.clear();
  rejecting_.clear();
}

void Rejections::on_rejected(const std::string& endpoint, Instant now) {
  if (!rejecting_.contains(endpoint)) grown_ = now;
  tried_.insert(endpoint);
  rejecting_.insert(endpoint);
}

void Rejections::on_unreachable(const std::string& endpoint) {
  tried_.insert(endpoint);
  rejecting_.erase(endpoint);
}

bool Rejections::are_final(size_t endpoints, Instant now) const {
  if (tried_.size() < endpoints || rejecting_.size() <= endpoints / 2) return false;
  return !has_worked_ || now - grown_ >= kRenewalTime;
}

}  // namespace witan::client
