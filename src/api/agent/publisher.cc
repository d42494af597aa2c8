#include "api/agent/publisher.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"

namespace witan::agent {
namespace {

// With the last record, and with the escapes of all records, a request stays below the limit of a body.
constexpr size_t kBatchBytes = size_t{128} << 10;
constexpr Duration kLongestFlush = seconds(2);
constexpr Duration kPauseAfterRefusal = seconds(5);
constexpr Duration kWaitForFiles = milliseconds(20);

struct PublicRecord {
  std::string value;
  uint64_t digest = 0;
  registry::Texts tags;
};

// The cluster does not learn how a check runs, because only the agent runs it, and because a target may hold a secret.
std::optional<PublicRecord> public_record(const discovery::View& view, const std::string& key) {
  const store::VersionRef version = view.find(key);
  if (!version) return std::nullopt;
  if (const registry::CheckPtr own = view.catalog().check_at(key)) {
    registry::Check check = *own;
    check.agent_kind = own->probe.kind;
    check.probe = {.interval = own->probe.interval, .timeout = own->probe.timeout};
    check.agent_deregister_after = own->deregister_after;
    check.deregister_after = {};
    check.origin = registry::kOriginAgent;
    return PublicRecord{encode(check), api::consul::digest_of(check)};
  }
  Result<registry::Service> service = registry::decode_service({key}, version->value);
  if (!service) return std::nullopt;
  service->origin = registry::kOriginAgent;
  return PublicRecord{encode(*service), api::consul::digest_of(*service), service->tags};
}

}  // namespace

struct Publisher::Batch {
  Group group = Group::Health;
  wire::TextMap puts;
  api::consul::Digests digests;                 // of `puts`
  std::map<std::string, registry::Texts> tags;  // of `puts`
  wire::Texts retagged;                         // the keys of `puts` whose tags have changed locally
  wire::Texts drops;
};

Publisher::Publisher(env::Loop& loop, const Parts& parts, Function<bool()> may_publish, Logger log)
    : loop_(loop), live_(parts.live), link_(parts.link), access_(parts.access), may_publish_(std::move(may_publish)),
      log_(std::move(log)) {
  live_.add(*this);
}

void Publisher::compare(api::consul::Digests published) {
  published_ = std::move(published);
  knows_cluster_ = true;
  on_replaced();
}

void Publisher::on_replaced() {
  differing_.clear();
  for (const auto& [key, digest] : published_) examine(key);
  for (const auto& [key, version] : live_.view().keys_in(discovery::prefix_range(registry::kRoot))) {
    if (!published_.contains(std::string(key.view()))) on_key(key);
  }
  publish_timer_.start({}, [this] { publish(); });
}

void Publisher::on_key(std::string_view key) {
  if (!key.starts_with(registry::kServices) && !key.starts_with(registry::kChecks)) return;
  examine(std::string(key));
  publish_timer_.start({}, [this] { publish(); });
}

void Publisher::examine(const std::string& key) {
  const std::optional<PublicRecord> record = public_record(live_.view(), key);
  const auto published = published_.find(key);
  const bool is_published = published != published_.end();
  bool is_equal = !record && !is_published;
  if (is_equal) tags_.erase(key);
  if (record) {
    tags_.try_emplace(key, record->tags);
    is_equal = is_published && record->digest == published->second && tags_.at(key) == record->tags;
  }
  if (is_equal) {
    differing_.erase(key);
  } else {
    differing_.insert(key);
  }
}

Publisher::Group Publisher::group_of(const std::string& key) const {
  const bool is_check = key.starts_with(registry::kChecks);
  if (live_.view().find(key)) return is_check && published_.contains(key) ? Group::Health : Group::Additions;
  if (is_check) return Group::Drops;
  // A service that has another name now is replaced by its addition.
  const std::string id = wire::url_decode(key.substr(key.rfind('/') + 1)).value_or("");
  return live_.view().catalog().service(live_.view().options().name, id) ? Group::Drops : Group::Health;
}

bool Publisher::statuses_are_published() {
  const auto is_health = [this](const std::string& key) { return group_of(key) == Group::Health; };
  return knows_cluster_ && may_publish_() && std::ranges::none_of(differing_, is_health);
}

// The keys of checks come before the keys of services.
Publisher::Batch Publisher::batch_of(Group group) const {
  Batch batch{group};
  size_t bytes = 0;
  for (auto key = differing_.begin(); key != differing_.end() && bytes < kBatchBytes; ++key) {
    if (group_of(*key) != group || (group == Group::Additions && denied_.contains(*key))) continue;
    bytes += key->size();
    std::optional<PublicRecord> record = public_record(live_.view(), *key);
    if (!record) {
      batch.drops.push_back(*key);
      continue;
    }
    bytes += record->value.size();
    batch.digests.emplace(*key, record->digest);
    if (const auto known = tags_.find(*key); known != tags_.end() && known->second != record->tags) {
      batch.retagged.push_back(*key);
    }
    batch.tags.emplace(*key, std::move(record->tags));
    batch.puts.emplace(*key, std::move(record->value));
  }
  return batch;
}

void Publisher::publish() {
  if (request_ || stopped_ || !knows_cluster_) return;
  if (!may_publish_()) return publish_timer_.start(kWaitForFiles, [this] { publish(); });
  for (const Group group : {Group::Health, Group::Additions, Group::Drops}) {
    Batch batch = batch_of(group);
    if (batch.puts.empty() && batch.drops.empty()) continue;
    if (group == Group::Additions && loop_.now() < additions_at_) {
      publish_timer_.start(additions_at_ - loop_.now(), [this] { publish(); });
      return release_flushes();
    }
    return send(std::move(batch));
  }
  if (denied_.empty()) refusal_.end();
  release_flushes();
}

void Publisher::send(Batch batch) {
  CHECK(activity_ % 2 == 0, "two publications are in progress");
  wire::JsonWriter out;
  out.open('{').field("put", batch.puts).optional("retag", batch.retagged).field("drop", batch.drops);
  if (batch.group == Group::Additions) out.optional("tokens", access_.registrars());
  const std::string body = out.close('}').take();
  const std::string id = wire::url_encode(live_.view().options().definitions.node_id);
  const Blob bytes =
      link_.encode("PUT", std::string(api::consul::kPublishPath) + "?id=" + id, body, access_.agent_token());
  ++activity_;
  // The request does not wait for a member, because its statuses would become old.
  request_ = link_.send({.bytes = [bytes] { return Blob(bytes); }, .repeatable = true, .patience = {}},
                        [this, batch = std::move(batch)](const auto& answer) { on_published(batch, answer); });
}

void Publisher::on_published(const Batch& batch, const Result<wire::Http1Answer>& answer) {
  ++activity_;
  request_.reset();
  if (answer && answer->status == 200) {
    const wire::Texts denied =
        answer->body.empty() ? wire::Texts() : wire::JsonDocument(answer->body).root()["denied"].texts();
    if (!denied.empty()) postpone(denied);
    for (const auto& [key, digest] : batch.digests) {
      if (std::ranges::binary_search(denied, key)) continue;
      published_[key] = digest;
      tags_[key] = batch.tags.at(key);
      examine(key);
    }
    for (const std::string& key : batch.drops) {
      published_.erase(key);
      examine(key);
    }
    return publish();
  }
  // The outcome may be unknown, so the next report asks for the records of the cluster.
  knows_cluster_ = false;
  for (const std::string& key : batch.retagged) tags_[key].reset();
  release_flushes();
  if (!answer) return;
  if (batch.group == Group::Additions) additions_at_ = loop_.now() + kPauseAfterRefusal;
  refusal_.raise("the cluster has not taken the services and checks of this node, which are offered again: {}",
                 answer->body);
}

void Publisher::postpone(const wire::Texts& denied) {
  if (denied_.empty()) {
    denial_timer_.start(kPauseAfterRefusal, [this] {
      denied_.clear();
      publish();
    });
  }
  denied_.insert(denied.begin(), denied.end());
  refusal_.raise(
      "the cluster has not taken {}: register it with a token that has service:write on its service, and on the "
      "service that has this id now",
      denied.front());
}

// A registration may have brought a token with the missing right.
void Publisher::flush(Task done) {
  denied_.clear();
  if (stopped_ || link_.is_down() || (differing_.empty() && !request_)) return done();
  if (flushes_.empty()) flush_timer_.start(kLongestFlush, [this] { release_flushes(); });
  flushes_.push_back(std::move(done));
  publish();
}

void Publisher::release_flushes() {
  flush_timer_.cancel();
  for (Task& done : std::exchange(flushes_, {})) done();
}

void Publisher::stop() {
  stopped_ = true;
  request_.reset();
  release_flushes();
}

}  // namespace witan::agent
