// Feeds hostile bytes to the decoders of users and rights. Checks that accepted values survive encoding, that the
// rights of each subject compile, and that a store with the accepted changes survives a snapshot.
//
// Input: parts with one byte of length each. Each part is tried as rights, as tables, as a change and as findings.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/auth/judge.h"
#include "core/auth/trial.h"
#include "core/store/feature_level.h"
#include "core/store/snapshot.h"
#include "core/store/store.h"
#include "foundation/base/check.h"

namespace witan::store {
namespace {

void check_rights(const auth::Rights& rights, std::string_view name) {
  const std::optional<auth::Rights> again = auth::Rights::decode(rights.encode());
  CHECK(again && again->digest() == rights.digest(), "rights do not survive their encoding");
  for (size_t i = 0; i < auth::kResources; ++i) {
    const auto resource = static_cast<auth::Resource>(i);
    const auth::Names from_name{.begin = name};
    const bool one = rights.allows(resource, auth::Verb::Read, name);
    CHECK(one || !rights.allows(resource, auth::Verb::Read, from_name), "a range is allowed without its first name");
    CHECK(!one || rights.allows_some(resource, auth::Verb::Read, from_name), "an allowed name is not found");
  }
}

void check_tables(const auth::Judge& judge) {
  const auth::Tables& tables = judge.tables();
  const Blob bytes = auth::encode(tables);
  const std::optional<auth::Tables> again = auth::decode_tables(bytes);
  CHECK(again && auth::encode(*again).view() == bytes.view(), "tables do not survive their encoding");
  check_rights(*judge.standing_if_enabled("", WallTime{1}).rights, "");
  for (const auth::User& user : tables.users) {
    const auth::Standing who = judge.standing_if_enabled(auth::user_subject(user.name, user.credentials), WallTime{1});
    CHECK(who.known, "a user is not found");
    check_rights(*who.rights, user.name);
  }
  for (const auth::Token& token : tables.tokens) {
    CHECK(judge.token_with_secret(token.secret) != nullptr, "a token is not found");
    check_rights(*judge.standing_if_enabled(auth::token_subject(token.accessor), WallTime{1}).rights, token.secret);
  }
}

void check_findings(const auth::TrialReport& report) {
  auth::TrialLog log;
  log.add(report);
  const std::optional<auth::TrialReport> again = auth::decode_trial_report(auth::encode(log.report()));
  CHECK(again && again->rows.size() <= report.rows.size(), "findings do not survive their encoding");
}

void check_snapshot(Store& store) {
  SnapshotEncoder encoder(store);
  std::string bytes;
  while (encoder.next(1 << 16, bytes)) {
  }
  SnapshotDecoder decoder;
  CHECK(decoder.feed(bytes), "a snapshot of ours is refused");
  const auto restored = decoder.finish();
  CHECK(restored && (*restored)->digest() == store.digest(), "a snapshot differs from its store");
}

// The change gets the present revision, so that mutations reach the tables.
void apply_part(Store& store, std::string_view part) {
  store.apply(store.applied_index() + 1, {.body = AccessChange{part}}, true);
  std::optional<auth::Change> change = auth::decode_change(part);
  if (!change) return;
  change->put.revision = store.access()->revision;
  const Blob bytes = auth::encode(*change);
  const Reason reason =
      store.apply(store.applied_index() + 1, {.body = AccessChange{bytes}}, true).reply.failure.reason;
  const bool is_valid = (store.level() >= kFeatureOfLogins || !auth::uses_logins(*change)) &&
                        (store.level() >= kFeatureOfGrants || !auth::uses_grants(change->put)) &&
                        (store.level() >= kFeatureOfGrantOwners || !auth::uses_previous_credentials(change->put));
  CHECK(is_valid == (reason == Reason::None || reason == Reason::QuotaExceeded), "a change is misjudged");
}

void run(std::string_view input, uint32_t feature_level) {
  constexpr size_t kMaxBytes = 8192;  // each change copies all tables
  input = input.substr(0, kMaxBytes);
  Store store;
  store.apply(1, {.header = {.feature_level = feature_level}}, false);
  while (!input.empty()) {
    const std::string_view part = input.substr(1, static_cast<unsigned char>(input[0]));
    input.remove_prefix(1 + part.size());
    if (part.empty()) continue;
    if (const auto rights = auth::Rights::decode(part)) check_rights(*rights, input.substr(0, 2));
    if (const auto tables = auth::decode_tables(part))
      check_tables(auth::Judge(std::make_shared<const auth::Tables>(*tables)));
    if (const auto report = auth::decode_trial_report(part)) check_findings(*report);
    apply_part(store, part);
  }
  check_tables(auth::Judge(store.access()));
  check_snapshot(store);
}

}  // namespace
}  // namespace witan::store

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  for (const uint32_t level : {witan::store::kFeatureOfAccess, witan::store::kFeatureOfLogins,
                               witan::store::kFeatureOfGrants, witan::store::kFeatureOfGrantOwners}) {
    witan::store::run({reinterpret_cast<const char*>(data), size}, level);
  }
  return 0;
}
