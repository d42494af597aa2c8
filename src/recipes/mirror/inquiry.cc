#include "recipes/mirror/inquiry.h"

#include <algorithm>
#include <utility>

#include "client/connection/error_kind.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"

namespace witan::mirror {
namespace {

constexpr size_t kMostAclKeys = 1024;  // the server's limit for one call
constexpr size_t kMostAclBytes = 256 << 10;
constexpr size_t kMostTtlRequests = 32;  // at a time
constexpr size_t kMostKnownLeases = 10'000;

}  // namespace

// A mirror of 0.6.0 has copied leased keys without their TTLs, and those keys may never change again.
Inquiry::Inquiry(const Clusters& clusters, bool checks_acls, const Checkpoint& stored)
    : clusters_(clusters), checks_acls_(checks_acls), longest_ttl_s_(stored.longest_ttl_s),
      asks_for_sessions_(may_have_consul_entries(clusters.prefixes.source)) {
  if (stored.lease == 0 || stored.longest_ttl_s != 0) return;
  client::RangeRequest keys = range_of(clusters.prefixes.source);
  keys.keys_only = true;
  source_keys_.emplace(clusters.source, keys, client::Pager::Revisions::Latest);
}

void Inquiry::add(const Change& change) {
  if (!change.value) return;
  std::string original = clusters_.prefixes.original_of(change.key);
  if (original.starts_with(kDefaultConsulRoot)) {
    has_consul_entries_ = true;
    asks_for_sessions_ = longest_ttl_s_ < kLongestLockTtlS;
  }
  if (checks_acls_ && original.starts_with('/')) keys_.insert(std::move(original));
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
  if (asks_for_sessions_) ask_for_sessions();
  if (source_keys_ && leases_.empty()) list_leases();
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

// Each answer makes the TTL positive, so that the checkpoint shows that a mirror has asked.
void Inquiry::note_ttl(int64_t ttl_s) {
  longest_ttl_s_ = std::clamp<int64_t>(std::max(ttl_s, longest_ttl_s_), 1, kLongestLockTtlS);
}

void Inquiry::list_leases() {
  ++unanswered_;
  source_keys_->read_page(kRequestTimeout, [this](const Result<client::RangeResponse>& page) {
    if (!page) {
      outcome_ = described("source", page.error());
      return on_response();
    }
    for (const client::KeyValue& kv : page->kvs) {
      if (kv.lease != 0 && !known_.contains(kv.lease)) leases_.insert(kv.lease);
    }
    note_ttl(0);
    if (!page->more) source_keys_.reset();
    on_response();
  });
}

// No key shows the session that locks an entry, so the longest TTL of the whole source counts. A source without the
// call is etcd, or an earlier release if it has such entries.
void Inquiry::ask_for_sessions() {
  auto done = [this](const Result<std::string>& response) {
    if (!response && client::is_passing(response.error())) {
      outcome_ = described("source", response.error());
      return on_response();
    }
    asks_for_sessions_ = false;
    if (response) {
      FieldReader fields(*response);
      note_ttl(fields.next() && fields.field() == 1 ? fields.sint() : 0);
    } else {
      note_ttl(has_consul_entries_ ? kLongestLockTtlS : 0);
    }
    on_response();
  };
  ++unanswered_;
  clusters_.source.call("/witan.Mirrors/LongestTtl", "", client::Api::Effect::Reads, kRequestTimeout,
                        guard_.wrap(done));
}

// A lease that has ended has no TTL in the response. A denied request must not stop the copy, because the mirror needs
// only the permission to read the prefix. That lease counts with the longest TTL.
void Inquiry::ask_for_ttl(client::LeaseId lease) {
  constexpr uint32_t kGrantedTtlField = 4;
  constexpr uint32_t kSessionTimeoutField = 1000;  // Witan's extension for the sessions of ZooKeeper
  auto done = [this, lease](const Result<std::string>& response) {
    if (!response && client::is_passing(response.error())) {
      leases_.insert(lease);
      outcome_ = described("source", response.error());
      return on_response();
    }
    note_ttl(response ? 0 : kLongestLockTtlS);
    if (known_.size() == kMostKnownLeases) known_.clear();
    known_.insert(lease);
    for (FieldReader fields(response ? std::string_view(*response) : std::string_view()); fields.next();) {
      if (fields.field() == kGrantedTtlField || fields.field() == kSessionTimeoutField) note_ttl(fields.sint());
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
