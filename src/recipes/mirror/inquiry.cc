#include "recipes/mirror/inquiry.h"

#include <algorithm>
#include <utility>

#include "client/connection/error_kind.h"
#include "client/connection/pager.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "recipes/mirror/checkpoint.h"

namespace witan::mirror {
namespace {

constexpr size_t kMostAclKeys = 1024;  // the server's limit for one call
constexpr size_t kMostAclBytes = 256 << 10;
constexpr size_t kMostTtlRequests = 32;  // at a time
constexpr size_t kMostKnownLeases = 10'000;

}  // namespace

void Inquiry::add(const Change& change) {
  if (!change.value) return;
  if (checks_acls_) {
    std::string original = clusters_.prefixes.original_of(change.key);
    if (original.starts_with('/')) keys_.insert(std::move(original));
  }
  const bool is_new_lease = change.source_lease != 0 && !known_.contains(change.source_lease);
  if (is_new_lease && longest_ttl_s_ < kLongestLockTtlS) leases_.insert(change.source_lease);
}

void Inquiry::ask(Done done) {
  CHECK(has_questions() && unanswered_ == 0);
  done_ = std::move(done);
  proceed();
}

void Inquiry::proceed() {
  if (!outcome_ || *outcome_ || !has_questions()) {
    auto outcome = std::exchange(outcome_, std::optional<std::string>());
    return std::exchange(done_, nullptr)(std::move(outcome));
  }
  if (!keys_.empty()) ask_for_acls();
  for (size_t sent = 0; sent < kMostTtlRequests && !leases_.empty(); ++sent) {
    ask_for_ttl(leases_.extract(leases_.begin()).value());
  }
}

void Inquiry::on_response() {
  --unanswered_;
  if (unanswered_ == 0) proceed();
}

void Inquiry::ask_for_acls() {
  std::string request;
  for (size_t count = 0; count < kMostAclKeys && request.size() < kMostAclBytes && !keys_.empty(); ++count) {
    FieldWriter(request).bytes(1, keys_.extract(keys_.begin()).value());
  }
  auto done = [this](const Result<std::string>& response) {
    if (response) {
      FieldReader fields(*response);
      if (fields.next() && fields.field() == 1) outcome_ = std::optional(std::string(fields.bytes()));
    } else if (client::error_kind(response.error()) == client::ErrorKind::UnknownService) {
      checks_acls_ = false;
      keys_.clear();
    } else {
      outcome_ = described("source", response.error());
    }
    on_response();
  };
  ++unanswered_;
  clusters_.source.call("/witan.Mirrors/FindAcl", std::move(request), client::Api::Effect::Reads, kRequestTimeout,
                        guard_.wrap(done));
}

// A lease that has ended has no TTL in the response. A denied request must not stop the copy, because earlier releases
// needed only the permission to read the prefix.
void Inquiry::ask_for_ttl(client::LeaseId lease) {
  constexpr uint32_t kGrantedTtlField = 4;
  constexpr uint32_t kSessionTimeoutField = 1000;  // Witan's extension for the sessions of ZooKeeper
  auto done = [this, lease](const Result<std::string>& response) {
    if (!response && client::is_passing(response.error())) {
      outcome_ = described("source", response.error());
      return on_response();
    }
    if (known_.size() == kMostKnownLeases) known_.clear();
    known_.insert(lease);
    for (FieldReader fields(response ? std::string_view(*response) : std::string_view()); fields.next();) {
      if (fields.field() != kGrantedTtlField && fields.field() != kSessionTimeoutField) continue;
      longest_ttl_s_ = std::clamp(fields.sint(), longest_ttl_s_, kLongestLockTtlS);
    }
    on_response();
  };
  std::string request;
  FieldWriter(request).sint(1, lease);
  ++unanswered_;
  clusters_.source.call("/etcdserverpb.Lease/LeaseTimeToLive", std::move(request), client::Api::Effect::Reads,
                        kRequestTimeout, guard_.wrap(done));
}

}  // namespace witan::mirror
