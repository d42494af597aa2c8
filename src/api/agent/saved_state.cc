#include "api/agent/saved_state.h"

#include <tuple>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "services/discovery/rows.h"

namespace witan::agent {
namespace {

constexpr std::string_view kIdRecord = "id";
constexpr std::string_view kEndpointRecord = "endpoint";
constexpr std::string_view kDatacenterRecord = "datacenter";
constexpr Duration kStampInterval = seconds(5);
// The cluster has marked the node as failed after this time, and the machine may have been started again.
constexpr Duration kLongDowntime = seconds(15);

bool is_saved_key(std::string_view key) {
  return key.starts_with(registry::kServices) || key.starts_with(registry::kChecks);
}

template <class Record>
void restore_record(LocalStore& store, const discovery::Options& options, Record& record) {
  record.node = options.name;
  record.node_address = options.address;
  if (record.origin.starts_with(registry::kOriginFile))
    record.origin = std::string(registry::kOriginFile) + options.name;
  store.apply(store::Put{.key = key_of(record), .value = encode(record)});
}

void restore_check(LocalStore& store, const discovery::Options& options, registry::Check check, Duration downtime) {
  const bool has_ttl = check.probe.kind == registry::CheckKind::Ttl;
  if (check.status != registry::Status::Critical && downtime > (has_ttl ? check.probe.ttl : kLongDowntime)) {
    check.status = registry::Status::Critical;
    check.output = has_ttl ? "TTL expired" : "";
  }
  restore_record(store, options, check);
  if (!has_ttl || check.status == registry::Status::Critical) return;
  // The revision is a new number for each check. Other leases have random ids above 2^48.
  const store::LeaseId lease(store.revision().value);
  store.apply(store::LeaseGrant{.id = lease, .ttl_ms = std::chrono::ceil<milliseconds>(check.probe.ttl).count()});
  store.apply(store::Put{.key = discovery::heartbeat_key(check), .value = "", .lease = lease});
}

}  // namespace

SavedState::SavedState(const Directory& directory, Logger log)
    : directory_(directory),
      file_(directory, "agent-state", [this] { return contents(); }, std::move(log)), stamp_timer_(directory.loop) {}

Result<> SavedState::load(LocalStore& store, const discovery::Options& options, Rng& rng) {
  Result<Records> records = file_.read();
  if (!records) {
    return fail(records.error().code, records.error().message +
                                          "; without this file the agent starts, but the "
                                          "services that were registered over HTTP must register again");
  }
  const Duration downtime = TRY(read_downtime());
  for (const auto& [key, value] : *records) {
    if (key == kIdRecord) {
      node_id_ = value.view();
    } else if (key == kDatacenterRecord) {
      datacenter_ = value.view();
    } else if (key == kEndpointRecord) {
      if (auto address = env::parse_address(value)) endpoints_.push_back(std::move(*address));
    } else if (auto service = registry::decode_service({key}, value)) {
      restore_record(store, options, *service);
    } else if (auto check = registry::decode_check({key}, value)) {
      restore_check(store, options, std::move(*check), downtime);
    }
  }
  if (node_id_.empty()) {
    const uint64_t high = rng.next();
    node_id_ = discovery::uuid_text(high, rng.next());
  }
  return {};
}

// Without a stamp, or with a clock that was set back, the time counts as long.
Result<Duration> SavedState::read_downtime() {
  const std::string path = directory_.path + "/agent-alive";
  auto opened = directory_.disk.open(path, env::OpenMode::ReadWrite);
  if (!opened && opened.error().code == Code::NotFound) opened = directory_.disk.open(path, env::OpenMode::Create);
  stamp_file_ = TRY(std::move(opened));
  char bytes[8] = {};
  TRY(stamp_file_->read_at(0, bytes));
  const auto now_ms = static_cast<uint64_t>(directory_.loop.wall().ms);
  const uint64_t stamp_ms = get_fixed64(bytes);
  if (stamp_ms == 0 || stamp_ms > now_ms) return Duration::max();
  return milliseconds(now_ms - stamp_ms) - kStampInterval;
}

void SavedState::follow(discovery::LiveView& live) {
  live_ = &live;
  live.add(*this);
}

// The stamp follows the first save, so that it never vouches for the statuses of an earlier run. It needs no sync,
// because an old stamp only makes checks critical.
void SavedState::stamp() {
  std::string bytes;
  put_fixed64(bytes, static_cast<uint64_t>(directory_.loop.wall().ms));
  directory_.worker.run(
      [file = stamp_file_, bytes = std::move(bytes)] {
        const std::string_view piece = bytes;
        std::ignore = file->write_at(0, {&piece, 1});
      },
      guard_.wrap([this] { stamp_timer_.start(kStampInterval, [this] { stamp(); }); }));
}

void SavedState::on_replaced() {
  file_.changed();
  file_.flush([this](const Result<>&) { stamp(); });
}

void SavedState::set_endpoints(std::vector<env::Address> endpoints) {
  if (endpoints == endpoints_) return;
  endpoints_ = std::move(endpoints);
  if (live_->view().ready()) file_.changed();
}

void SavedState::set_datacenter(std::string name) {
  datacenter_ = std::move(name);
  if (live_->view().ready()) file_.changed();
}

void SavedState::on_key(std::string_view key) {
  if (is_saved_key(key)) file_.changed();
}

Records SavedState::contents() const {
  Records records = {{std::string(kIdRecord), Blob(node_id_)}};
  for (const env::Address& address : endpoints_) records.emplace_back(kEndpointRecord, Blob(address.text()));
  if (!datacenter_.empty()) records.emplace_back(kDatacenterRecord, Blob(datacenter_));
  CHECK(live_->view().ready(), "the state is saved before it is loaded");
  for (const auto& [key, version] : live_->view().keys_in(discovery::prefix_range(registry::kRoot))) {
    if (is_saved_key(key)) records.emplace_back(key.view(), version->value);
  }
  return records;
}

}  // namespace witan::agent
