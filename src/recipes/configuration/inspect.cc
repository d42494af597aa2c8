#include "recipes/configuration/inspect.h"

#include <utility>

#include <fmt/format.h>

namespace witan::configuration {
namespace {

Result<VersionId> find_version(const Keys& keys, const History& history, int64_t number, Default otherwise) {
  const std::vector<Activation>& kept = history.versions;
  if (kept.empty()) return fail(Code::NotFound, fmt::format("no version of {} was activated yet", keys.name()));
  if (number == 0) {
    if (otherwise == Default::Active) return kept[0].id;
    if (kept.size() > 1) return kept[1].id;
    return fail(Code::NotFound, fmt::format("{} has no version before version {}", keys.name(), kept[0].id.number));
  }
  if (const Activation* found = history.find(number)) return found->id;
  return fail(Code::NotFound, fmt::format("version {} is not in the history of {}, which keeps the last {} activations",
                                          number, keys.name(), kKeptVersions));
}

Result<> add_to_state(State& state, const Keys& keys, const client::KeyValue& kv) {
  if (kv.key == keys.history()) {
    state.history = TRY(decode_history(kv.value));
  } else if (kv.key == keys.offer()) {
    if (kv.lease == 0) return fail(Code::Corrupt, "the key has no lease");
    state.offer = TRY(decode_offer(kv.value));
  } else if (kv.key.starts_with(keys.reports())) {
    Report report = TRY(report_in(kv));
    if (!report.left) state.reports.emplace(kv.key.substr(keys.reports().size()), std::move(report));
  } else {
    return fail(Code::Corrupt, "the key is no part of a configuration");
  }
  return {};
}

}  // namespace

void read_history(client::Api& api, const Keys& keys, Duration timeout, client::Api::Done<History> done) {
  api.range({.key = keys.history()}, timeout, [done = std::move(done)](Result<client::RangeResponse> read) mutable {
    if (!read) return done(std::move(read).error());
    done(read->kvs.empty() ? History() : history_in(read->kvs.front()));
  });
}

void read_version(client::Api& api, const Keys& keys, int64_t number, Default otherwise, Duration timeout,
                  client::Api::Done<StoredVersion> done) {
  const Instant deadline = api.loop().now() + timeout;
  auto next = [&api, keys, number, otherwise, deadline,
               done = std::move(done)](const Result<History>& history) mutable {
    const Result<VersionId> id = history ? find_version(keys, *history, number, otherwise) : history.error();
    if (!id) return done(id.error());
    api.range({.key = keys.version(id->number)}, deadline - api.loop().now(),
              [keys, id = *id, done = std::move(done)](Result<client::RangeResponse> read) mutable {
                Result<std::string> bytes = read ? version_in(*std::move(read), keys, id) : read.error();
                if (!bytes) return done(std::move(bytes).error());
                done(StoredVersion{id.number, *std::move(bytes)});
              });
  };
  read_history(api, keys, timeout, std::move(next));
}

State state_in(const Keys& keys, const std::vector<client::KeyValue>& kvs) {
  State state;
  for (const client::KeyValue& kv : kvs) {
    if (auto added = add_to_state(state, keys, kv); !added) state.unreadable[kv.key] = std::move(added).error().message;
  }
  return state;
}

}  // namespace witan::configuration
