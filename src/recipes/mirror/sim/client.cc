// MirrorClient: a process that changes the source, and runs one mirror after another and verifications. The mirrors of
// all processes compete for one copy.
//
// A world has one cluster, so the copy is another prefix of it. Each side has a connection of its own, which may lead
// to another member and fail alone.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "recipes/mirror/mirror.h"
#include "recipes/mirror/sim/failovers.h"
#include "recipes/mirror/sim/record.h"
#include "recipes/mirror/sim/split_brain.h"
#include "recipes/mirror/verification.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

class MirrorClient final : public Workload {
 public:
  MirrorClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("mirror{}", number), history, rng),
        record_(history.recipe_as<MirrorRecord>()), prefixes_{record_.history.source, record_.history.copy},
        source_network_(context.network.at(machine)),
        source_channel_(channel_.loop(), *source_network_, rng_.fork("source channel")) {}

  void set_members(const std::vector<const Member*>& members) override {
    std::vector<env::Address> endpoints;
    endpoints.reserve(members.size());
    for (const Member* member : members) endpoints.push_back(member->client_address());
    if (source_) {
      source_channel_.set_endpoints(endpoints, Channel::Choice::InTurn);
      return channel_.set_endpoints(endpoints, Channel::Choice::InTurn);
    }
    source_.emplace(channel_.loop(), source_channel_, endpoints, rng_.fork("source"));
    destination_.emplace(channel_.loop(), channel_, endpoints, rng_.fork("destination"));
    if (!history_.program_user) return;
    source_->set_user(*history_.program_user);
    destination_->set_user(*history_.program_user);
  }
  void start() override {
    replace_mirror();
    write_later();
    verify_later();
    if (context_.plan.seed % 2 != 0) {
      split_brain_.emplace(*source_, *destination_, record_, name_, rng_.fork("split brain"));
      return act_later(*split_brain_);
    }
    failovers_.emplace(*source_, *destination_, record_, [this] { return now(); }, rng_.fork("failovers"));
    act_later(*failovers_);
  }
  void reconnect() override { rng_.chance(1, 2) ? channel_.reconnect() : source_channel_.reconnect(); }
  std::string unfinished(const verify::Truth& truth) const override {
    if (writing_) return name_ + ": a write";
    if (verification_) return name_ + ": a verification";
    return record_.is_complete(truth) ? "" : "a complete copy";
  }
  void finish() override { count_progress(); }
  void quit() override {
    source_channel_.shut_down();
    Workload::quit();
  }

 private:
  static constexpr uint64_t kBusyKeys = 12;  // few, so that changes of one key follow each other
  // Two blocks exceed a transaction of the mirror, so their deletion is divided. One block exceeds the first page.
  static constexpr int kKeysOfBlock = 70;

  void count(const std::string& what) { ++record_.counts[what]; }

  // ---- Mirrors
  // Ends the mirror at any step, and starts another one. After the faults, a lasting mirror stays.
  void replace_mirror() {
    count_progress();
    const mirror::Options options = draw_options();
    const bool once = !lasts(options.mode);
    const auto on_end = [this, once, acknowledged = record_.acknowledged](const Result<>& result) {
      destination_->close_sessions();
      if (!once) return record_.history.ends.push_back(result.error().message);
      count(result ? "mirrors with --once: complete" : "mirrors with --once: failed");
      if (result) record_.history.successes.push_back({.acknowledged = acknowledged, .ended = now()});
    };
    mirror_.emplace(*source_, *destination_, options, on_end, Logger());
    later(milliseconds(10), rng_.chance(1, 2) && !once ? seconds(30) : seconds(3), [this, once] {
      if (!stopping_ || once) replace_mirror();
    });
  }
  mirror::Options draw_options() {
    mirror::Options options{.prefixes = prefixes_, .name = name_, .ttl = seconds(rng_.between(2, 5))};
    if (stopping_) return options;
    using enum mirror::Mode;
    const bool once = rng_.chance(1, 3);
    options.mode = once ? Once : Follow;
    if (rng_.chance(1, 6)) options.mode = once ? OverwriteOnce : Overwrite;
    if (once && rng_.chance(1, 3)) options.mode = Repair;
    return options;
  }
  // Adds the work of the present mirror to the summary.
  void count_progress() {
    if (!mirror_) return;
    record_.counts["changes mirrored"] += mirror_->progress().changes;
    record_.counts["comparisons of mirrors"] += mirror_->progress().comparisons;
  }

  template <class Actor>
  void act_later(Actor& actor) {
    later(milliseconds(10), milliseconds(400), [this, &actor] {
      if (stopping_) return actor.stop();
      actor.act();
      act_later(actor);
    });
  }

  // ---- The source
  // Some pauses are long, so that the prefix is quiet while other keys change.
  void write_later() {
    later(Duration::zero(), rng_.chance(1, 30) ? seconds(12) : milliseconds(150), [this] {
      if (stopping_) return;
      writing_ = true;
      source_->txn(draw_write(), seconds(3), [this](const Result<client::TxnResponse>& response) {
        writing_ = false;
        if (response) record_.acknowledged = std::max(record_.acknowledged, response->header.revision);
        write_later();
      });
    });
  }
  // Each write has a put, so that the revision of its response is a change of the source.
  client::TxnRequest draw_write() {
    const std::string value = fmt::format("{}-{}", name_, ++writes_);
    const std::string blocks = prefixes_.source + "block/";
    const uint64_t number = rng_.below(kBusyKeys);
    client::TxnRequest request;
    request.success.push_back({client::PutRequest{.key = prefixes_.source + std::to_string(number), .value = value}});
    if (rng_.chance(1, 2)) {
      request.success.push_back({client::DeleteRangeRequest{.key = prefixes_.source + std::to_string(number + 1)}});
    } else if (rng_.chance(1, 40)) {
      request.success.push_back({client::DeleteRangeRequest{.key = blocks, .range_end = client::prefix_end(blocks)}});
    } else if (rng_.chance(1, 15) && !has_tight_quota()) {
      for (int i = 0; i < kKeysOfBlock; ++i) {
        request.success.push_back(
            {client::PutRequest{.key = fmt::format("{}{}/{}", blocks, number % 2, i), .value = value}});
      }
    }
    return request;
  }
  bool has_tight_quota() const { return context_.plan.settings.memory_quota != 0; }

  // ---- Verifications
  void verify_later() {
    later(milliseconds(10), seconds(6), [this] {
      verification_.reset();
      if (stopping_) return;
      const auto done = [this, acknowledged = record_.acknowledged](const Result<mirror::Findings>& findings) {
        verify_later();
        if (!findings) return count("verifications: failed");
        count(findings->equal() ? "verifications: equal" : "verifications: behind");
        record_.history.verifications.push_back(
            {.acknowledged = acknowledged,
             .compared = {.source = findings->revisions.source, .copy = findings->revisions.destination},
             .differences = findings->missing + findings->different + findings->extra});
      };
      verification_.emplace(mirror::Clusters{*source_, *destination_, prefixes_}, done, Logger());
    });
  }

  MirrorRecord& record_;
  const mirror::Prefixes prefixes_;
  const std::unique_ptr<env::Network> source_network_;
  client::Channel source_channel_;
  std::optional<client::Api> source_;
  std::optional<client::Api> destination_;  // uses channel_
  std::optional<mirror::Mirror> mirror_;
  std::optional<mirror::Verification> verification_;
  std::optional<Failovers> failovers_;     // in every second world
  std::optional<SplitBrain> split_brain_;  // in the others
  bool writing_ = false;
  int writes_ = 0;
};

}  // namespace

std::unique_ptr<Workload> make_mirror_client(Context context, MachineId machine, int number, History& history,
                                             Rng rng) {
  return std::make_unique<MirrorClient>(context, machine, number, history, rng);
}

}  // namespace witan::sim
