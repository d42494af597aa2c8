// ConfigClient: a process with two followers of one configuration, which end and start again, and with pushes.
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "recipes/configuration/follower.h"
#include "recipes/configuration/push.h"
#include "recipes/configuration/sim/record.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

class ConfigClient final : public Workload {
 public:
  ConfigClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("config{}", number), history, rng),
        record_(history.recipe_as<ConfigRecord>()) {}

  void set_members(const std::vector<const Member*>& members) override {
    std::vector<env::Address> endpoints;
    endpoints.reserve(members.size());
    for (const Member* member : members) endpoints.push_back(member->client_address());
    if (api_) return channel_.set_endpoints(std::move(endpoints), Channel::Choice::InTurn);
    api_.emplace(channel_.loop(), channel_, std::move(endpoints), rng_.fork("api"));
    if (history_.program_user) api_->set_user(*history_.program_user);
  }
  void start() override {
    for (Slot& slot : slots_) restart(slot);
    push_later();
  }
  // The checker judges the state after a quiet time, so that this function need not know which state is right.
  std::string unfinished(const verify::Truth&) const override {
    if (record_.open_pushes > 0 || !quiet_since_) quiet_since_ = now();
    if (record_.open_pushes > 0) return fmt::format("{} pushes", record_.open_pushes);
    return now() - *quiet_since_ < kQuietTime ? name_ + ": the quiet time" : "";
  }
  void finish() override { record_.rest = now(); }

 private:
  // Covers the longest TTL, the pauses between retries, and a slow parser.
  static constexpr Duration kQuietTime = seconds(15);
  static constexpr Duration kParseTimeout = seconds(1);
  static constexpr uint64_t kPoisons = 12;

  // The place of one program after another.
  struct Slot {
    std::string name;
    std::string poison;
    std::optional<configuration::Version> cache_file;
    Instant overloaded_until;  // until then, half of the calls of the parser fail with a temporary error
    std::optional<client::Session> session;
    std::optional<configuration::Follower> follower;
  };

  void count(const std::string& what) { ++record_.counts[what]; }
  Duration draw_ttl() { return seconds(rng_.between(2, 5)); }
  std::string draw_poison() { return fmt::format("<{}>", rng_.below(kPoisons)); }

  // ---- Followers
  void restart(Slot& slot) {
    slot.follower.reset();
    record_.running.erase(slot.name);
    if (!slot.session || rng_.chance(1, 2)) slot.session.emplace(*api_, client::SessionOptions{.ttl = draw_ttl()});
    slot.name = fmt::format("{}-{}", name_, ++programs_);
    slot.poison = record_.running[slot.name] = draw_poison();
    verify::ConfigProgram& program = record_.programs[slot.name];
    configuration::FollowerOptions options{.name = slot.name, .token = rng_.next(), .parse_timeout = kParseTimeout};
    if (rng_.chance(1, 4)) slot.cache_file.reset();
    if (slot.cache_file) inherit_file(slot, program, options);
    slot.overloaded_until = now() + (rng_.chance(1, 4) ? milliseconds(rng_.between(0, 1000)) : Duration::zero());
    slot.follower.emplace(*slot.session, simulated_config_keys(), std::move(options), handlers(slot, program));
    later(milliseconds(10), rng_.chance(1, 3) ? seconds(15) : seconds(2), [this, &slot] {
      if (!stopping_) restart(slot);
    });
  }

  // Passes the predecessor's file to the follower, in the ways of `witan config follow` and of Config.
  void inherit_file(const Slot& slot, verify::ConfigProgram& program, configuration::FollowerOptions& options) {
    const configuration::Version& file = *slot.cache_file;
    program.inherited = file.id.number;
    if (rng_.chance(1, 3)) {
      options.earlier_version = configuration::kUnknownVersion;
      count("path: start with a followed file");
    } else if (rng_.chance(1, 3)) {
      options.unparsed = file;
      count("path: start with an unparsed cache file");
    } else if (config_parser_accepts(slot.poison, file.bytes)) {
      options.initial = file;
      program.accepted[std::string(file.bytes.view())] = now();
      count("path: start from a cache file");
    } else {
      program.rejected[std::string(file.bytes.view())] = now();
    }
  }

  // Returns the verdict of a parser, and records the verdict.
  Result<configuration::Parsed> judge(verify::ConfigProgram& program, const std::string& poison, const Blob& bytes) {
    if (!config_parser_accepts(poison, bytes)) {
      program.rejected.try_emplace(std::string(bytes.view()), now());
      return Error{Code::Invalid, "poison"};
    }
    program.accepted.try_emplace(std::string(bytes.view()), now());
    return configuration::Parsed();
  }

  configuration::Follower::Handlers handlers(Slot& slot, verify::ConfigProgram& program) {
    configuration::Follower::Handlers out;
    out.parse = [this, &program, &slot](const Blob& bytes, auto done) -> Result<> {
      const Duration longest = rng_.chance(1, 100) ? 2 * kParseTimeout : milliseconds(20);
      if (now() < slot.overloaded_until && rng_.chance(1, 2)) {
        count("path: temporary error of a parser");
        if (rng_.chance(1, 4)) return fail(Code::Exhausted, "no thread");
        later(Duration::zero(), longest, [done = std::move(done)]() mutable { done(Error{Code::Io, "overloaded"}); });
        return {};
      }
      later(Duration::zero(), longest, [this, &program, poison = slot.poison, bytes, done = std::move(done)]() mutable {
        done(judge(program, poison, bytes));
      });
      return {};
    };
    out.use = [this, &program](const configuration::Version& version, bool canary) {
      program.uses.push_back({version.id.number, std::string(version.bytes.view()), canary, now()});
      count(canary ? "versions tried" : "versions used");
    };
    out.announce = [this, &slot](const configuration::Version& version, Task done) {
      later(Duration::zero(), milliseconds(10), [this, &slot, id = version.id, done = std::move(done)]() mutable {
        if (rng_.chance(1, 20)) slot.follower->report_failure(id.number, "does not work");
        done();
      });
    };
    out.store = [this, &slot](const configuration::Version& version, Function<void(Result<>)> done) {
      const bool disk_full = !stopping_ && rng_.chance(1, 30);
      if (!disk_full) slot.cache_file = version;
      const Result<> written = disk_full ? Error{Code::Io, "the disk is full"} : Result<>();
      later(Duration::zero(), milliseconds(10), [written, done = std::move(done)]() mutable { done(written); });
    };
    out.on_readiness = [](const Result<>&) {};
    return out;
  }

  // ---- Pushes
  void push_later() {
    later(milliseconds(10), seconds(2), [this] {
      push_.reset();
      if (!stopping_) push();
    });
  }
  void push() {
    configuration::PushRequest request{
        .bytes = fmt::format("{} push {} {}", name_, ++pushes_, rng_.chance(1, 3) ? draw_poison() : ""),
        .canary_percent = rng_.chance(1, 3) ? static_cast<int>(rng_.between(1, 100)) : 0,
        .canary_time = milliseconds(rng_.between(0, 500)),
        .patience = seconds(rng_.between(1, 6)),
        .ttl = draw_ttl()};
    if (rng_.chance(1, 10)) request.restore = 0;
    ++record_.open_pushes;
    push_.emplace(*api_, simulated_config_keys(), std::move(request), nullptr,
                  [this](const configuration::PushEnd& end) { on_pushed(end); });
    if (!rng_.chance(1, 5)) return;
    // A pause above the TTL is the death of the push, and is followed by its late requests.
    later(Duration::zero(), milliseconds(100), [this, number = pushes_] {
      if (!push_ || pushes_ != number || stopping_) return;
      rng_.chance(1, 6) ? channel_.pause(draw_ttl()) : push_->cancel();
    });
  }
  void on_pushed(const configuration::PushEnd& end) {
    verify::CallOutcome outcome = verify::CallOutcome::Ok;
    if (!end.outcome) {
      outcome = end.outcome.error().code == Code::Unknown ? verify::CallOutcome::Unknown : verify::CallOutcome::Failed;
    }
    record_.pushes.push_back({end.version.number, outcome});
    count(fmt::format("pushes{}: {}", end.canaries.empty() ? "" : " with canaries",
                      end.outcome ? "activated" : code_name(end.outcome.error().code)));
    --record_.open_pushes;
    push_later();
  }

  ConfigRecord& record_;
  std::optional<client::Api> api_;
  std::array<Slot, 2> slots_;
  std::optional<configuration::Push> push_;
  int programs_ = 0;
  int pushes_ = 0;
  mutable std::optional<Instant> quiet_since_;
};

}  // namespace

std::unique_ptr<Workload> make_configuration_client(Context context, MachineId machine, int number, History& history,
                                                    Rng rng) {
  return std::make_unique<ConfigClient>(context, machine, number, history, rng);
}

}  // namespace witan::sim
