#include "recipes/mirror/loop_detector.h"

#include <cstddef>
#include <utility>

#include <fmt/format.h>

#include "recipes/mirror/checkpoint.h"

namespace witan::mirror {
namespace {

constexpr Duration kFlowPoll = milliseconds(250);
// A flow takes one poll and two round trips for each mirror. This is enough for five mirrors at round trips of 150 ms.
constexpr Duration kFlowReturnTime = seconds(3);
constexpr size_t kMostFlows = 256;  // bounds the record, also while flows circle in a loop

Error loop_through(const Flow& flow) {
  return {Code::Invalid,
          fmt::format("this mirror would close a loop, because another mirror writes keys of the destination to {} in "
                      "the source; stop that mirror, or end it with --promote",
                      quoted_key(flow.prefixes.destination))};
}

}  // namespace

LoopDetector::LoopDetector(const Clusters& clusters, client::Place leadership, uint64_t mirror, Handlers handlers)
    : clusters_(clusters), leadership_(std::move(leadership)), mirror_(mirror), handlers_(std::move(handlers)),
      timer_(clusters.loop()) {
  read();
}

void LoopDetector::read() {
  auto done = [this](const Result<client::RangeResponse>& records) {
    if (records) return on_records(*records);
    const Error error = described("source", records.error());
    if (error.code != Code::Invalid) return fail_with(error);
    // Earlier releases needed only the right on the prefix.
    handlers_.on_denied();
    clear();
  };
  clusters_.source.range(records_range(), kRequestTimeout, guard_.wrap(done));
}

void LoopDetector::on_records(const client::RangeResponse& records) {
  source_id_ = records.header.cluster_id;
  const Flows arriving = flows_into(clusters_.prefixes.source, records.kvs);
  const Instant now = clusters_.loop().now();
  if (!arriving.empty() && !is_clear_ && !waits_until_) waits_until_ = now + kFlowReturnTime;
  const bool waits = waits_until_ && now < *waits_until_;
  Flows leaving = {{.mirror = mirror_, .cluster = source_id_, .prefixes = clusters_.prefixes}};
  for (const Flow& flow : arriving) {
    if (closes_loop(flow, waits)) return fail_with(loop_through(flow));
    const bool has_circled = flow.mirror == mirror_ && flow.prefixes.overlap();
    if (has_circled) continue;
    if (leaving.size() < kMostFlows) {
      leaving.push_back(extended(flow, clusters_.prefixes));
    } else if (handlers_.on_overflow) {
      std::exchange(handlers_.on_overflow, nullptr)();
    }
  }
  for (Flow& flow : leaving) flow.pending |= waits;
  std::string flows = encode(leaving);
  if (flows != published_) return publish(std::move(flows));
  timer_.start(kFlowPoll, [this] { read(); });
  if (!waits) clear();
}

bool LoopDetector::closes_loop(const Flow& flow, bool waits) const {
  if (is_clear_ && flow.pending) return false;  // the mirror that waits will end
  if (flow.mirror == mirror_) return flow.prefixes.overlap();
  // A silent mirror returns no flow, so the ids of the clusters must decide, unless they are known to be ambiguous. The
  // wait comes first, because any mirror is silent for a moment after its election.
  return flow.mirror == Flow::kSilentMirror && !waits && flow.cluster == destination_id_ &&
         flow.cluster != source_id_ && extended(flow, clusters_.prefixes).prefixes.overlap();
}

void LoopDetector::publish(std::string flows) {
  published_ = std::move(flows);
  const client::PutRequest put{
      .key = flows_key(clusters_.prefixes.destination), .value = published_, .lease = leadership_.lease};
  auto done = [this](const Result<client::TxnResponse>& response) {
    if (!response) return fail_with(described("destination", response.error()));
    if (!response->succeeded) return fail_with({Code::Refused, "the destination: the leadership has changed"});
    destination_id_ = response->header.cluster_id;
    read();
  };
  clusters_.destination.txn({.compare = {leadership_.owns()}, .success = {{put}}, .use_reserve = true}, kRequestTimeout,
                            guard_.wrap(done));
}

void LoopDetector::clear() {
  if (is_clear_) return;
  is_clear_ = true;
  handlers_.on_clear();
}

void LoopDetector::fail_with(const Error& error) { std::exchange(handlers_.on_error, nullptr)(error); }

Result<> check_no_reverse_mirror(const client::RangeResponse& records, const Prefixes& prefixes,
                                 uint64_t destination_id) {
  for (const Flow& flow : flows_into(prefixes.source, records.kvs)) {
    if (flow.cluster == destination_id && extended(flow, prefixes).prefixes.overlap()) return loop_through(flow);
  }
  return {};
}

}  // namespace witan::mirror
