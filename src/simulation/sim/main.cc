// witan-sim: runs worlds. `./dev sim` calls it. tools/sim.py parses the output of --json.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/json.h"
#include "foundation/base/planted.h"
#include "simulation/sim/changes/fleet.h"
#include "simulation/sim/datacenters/world.h"
#include "simulation/sim/lasting/world.h"
#include "simulation/sim/machines/world.h"
#include "simulation/sim/restores/world.h"
#include "simulation/sim/world.h"

// Options for jemalloc: there is only one thread, and a world reuses the memory that the previous world freed.
extern "C" {
[[gnu::visibility("default")]] extern const char* const malloc_conf;
const char* const malloc_conf = "narenas:1,dirty_decay_ms:-1,muzzy_decay_ms:-1";
}

namespace witan::sim {
namespace {

constexpr const char* kUsage =
    "usage: witan-sim FIRST [COUNT] [KIND] [--twice N] [--trace] [--json] [--stop]\n"
    "                 [--leader-churn] [--bug NAME]\n"
    "       witan-sim --list-bugs\n"
    "  runs the worlds of the seeds FIRST, FIRST + 1, ...\n"
    "  --library  runs worlds whose clients use the C++ client library\n"
    "  --consul   runs worlds whose clients use Consul's HTTP API\n"
    "  --access   runs worlds in which an administrator changes the rights of the clients\n"
    "  --messages, --tasks, --config, --placement  run worlds whose clients use that recipe of the library\n"
    "  --mirror   runs worlds with competing mirrors of one prefix\n"
    "  --datacenters  runs worlds with two linked datacenters, agents and proxies, whose rights change\n"
    "  --restores  runs worlds whose cluster is restored or recovered while its clients keep running\n"
    "  --machines  runs worlds whose machines found and repair their cluster from a cluster file\n"
    "  --lasting  runs worlds whose faults last, while a sound majority must serve all clients\n"
    "  --changes  runs worlds whose applications change for good, and must resume their work\n"
    "  --twice N  runs every Nth world twice and compares the events of both runs\n"
    "  --trace    prints the log lines of all members\n"
    "  --json     prints one line of JSON per world\n"
    "  --stop     stops after the first world that fails\n"
    "  --leader-churn  runs only the worlds whose only faults are failures and transfers of leaders\n"
    "  --bug NAME enables a deliberate bug; requires a build with the preset `planted`\n";

std::string_view current_kind;  // printed with the seed if the process dies
uint64_t current_seed = 0;

struct Kind {
  std::string_view printed;  // a space and the flag
  Plan (*draw)(uint64_t seed);
  std::string_view flag() const { return printed.substr(1); }
};
constexpr Kind kKinds[] = {
    {" --library", draw_library_plan},
    {" --consul", draw_consul_plan},
    {" --access", draw_access_plan},
    {" --messages", [](uint64_t seed) { return draw_recipe_plan(seed, Recipe::Messages); }},
    {" --tasks", [](uint64_t seed) { return draw_recipe_plan(seed, Recipe::Tasks); }},
    {" --config", [](uint64_t seed) { return draw_recipe_plan(seed, Recipe::Configuration); }},
    {" --placement", [](uint64_t seed) { return draw_recipe_plan(seed, Recipe::Placement); }},
    {" --mirror", [](uint64_t seed) { return draw_recipe_plan(seed, Recipe::Mirror); }},
    {" --datacenters", datacenters::draw_plan},
    {" --restores", restores::draw_plan},
    {" --machines", machines::draw_plan},
    {" --lasting", lasting::draw_plan},
    {" --changes", changes::draw_plan},
};

struct Options {
  uint64_t first = 0;
  uint64_t count = 1;
  uint64_t twice = 0;
  bool trace = false;
  bool json = false;
  bool stop = false;
  Plan (*draw)(uint64_t seed) = draw_plan;
  bool only_leader_churn = false;
  bool list_bugs = false;
};

std::optional<Options> parse(int argc, char** argv) {
  Options options;
  std::vector<uint64_t> numbers;
  for (int i = 1; i < argc; ++i) {
    const std::string_view word = argv[i];
    if (word == "--trace") {
      options.trace = true;
    } else if (word == "--json") {
      options.json = true;
    } else if (const auto* kind = std::ranges::find(kKinds, word, &Kind::flag); kind != std::end(kKinds)) {
      options.draw = kind->draw;
      current_kind = kind->printed;
    } else if (word == "--stop") {
      options.stop = true;
    } else if (word == "--leader-churn") {
      options.only_leader_churn = true;
    } else if (word == "--list-bugs") {
      options.list_bugs = true;
    } else if (word == "--bug" && i + 1 < argc) {
      const auto bug = parse_bug(argv[++i]);
      if (!bug) return std::nullopt;
      plant(*bug);
    } else if (word == "--twice" && i + 1 < argc) {
      options.twice = std::strtoull(argv[++i], nullptr, 10);
    } else if (!word.empty() && word.find_first_not_of("0123456789") == std::string_view::npos) {
      numbers.push_back(std::strtoull(argv[i], nullptr, 10));
    } else {
      return std::nullopt;
    }
  }
  if (options.list_bugs) return options;
  if (numbers.empty() || numbers.size() > 2) return std::nullopt;
  options.first = numbers[0];
  if (numbers.size() == 2) options.count = numbers[1];
  return options;
}

void print_json(uint64_t seed, const Verdict& verdict) {
  std::string counts;
  for (const auto& [name, n] : verdict.counts) {
    counts += fmt::format("{}{}:{}", counts.empty() ? "" : ",", json_string(name), n);
  }
  std::string rules;
  for (const verify::Violation& violation : verdict.violations) {
    rules += fmt::format("{}{}", rules.empty() ? "" : ",", json_string(violation.rule));
  }
  fmt::print("{{\"seed\":{},\"virtual_ms\":{},\"events\":{},\"violations\":[{}],\"counts\":{{{}}}}}\n", seed,
             verdict.virtual_time.count() / 1'000'000, verdict.events, rules, counts);
}

// Runs the same world again and compares the events of both runs.
template <class AnyWorld>
std::optional<verify::Violation> compare(const Plan& plan, AnyWorld& first) {
  AnyWorld second(plan);
  second.run();
  const Scheduler& a = first.scheduler();
  const Scheduler& b = second.scheduler();
  if (a.hash() == b.hash()) return std::nullopt;
  size_t window = 0;
  while (window < a.windows().size() && window < b.windows().size() && a.windows()[window] == b.windows()[window]) {
    ++window;
  }
  return verify::Violation{.rule = "determinism",
                           .what = fmt::format("two runs of the world differ between events {} and {}",
                                               window * Scheduler::kWindow, (window + 1) * Scheduler::kWindow),
                           .window = {}};
}

template <class AnyWorld>
bool run_seed(uint64_t seed, const Options& options) {
  current_seed = seed;
  const Plan plan = options.draw(seed);
  if (options.only_leader_churn && !plan.only_leader_churn) return true;
  if (!options.json) fmt::print("seed {}: {}\n", seed, describe(plan));
  AnyWorld world(plan);
  world.journal().print_all(options.trace);
  Verdict verdict = world.run();
  if (options.twice > 0 && seed % options.twice == 0) {
    if (auto different = compare(plan, world)) verdict.violations.push_back(std::move(*different));
  }
  if (options.json) print_json(seed, verdict);
  if (verdict.violations.empty()) return true;
  FILE* out = options.json ? stderr : stdout;
  fmt::print(out, "seed {} failed; `./dev sim{} {}` repeats it\n", seed, current_kind, seed);
  for (const verify::Violation& violation : verdict.violations) fmt::print(out, "{}\n", describe(violation));
  fmt::print(out, "last log lines:\n");
  for (const std::string& line : world.journal().last_lines()) fmt::print(out, "  {}\n", line);
  return false;
}

int run(int argc, char** argv) {
  const auto options = parse(argc, argv);
  if (!options) {
    fmt::print(stderr, "{}", kUsage);
    return 2;
  }
  if (options->list_bugs) {
    for (const BugInfo& bug : planted_bugs()) fmt::print("{}\t{}\n", bug.name, bug.what);
    return 0;
  }
  on_death([](std::string_view) {
    fmt::print(stderr, "in the world of seed {}; `./dev sim{} {}` repeats it\n", current_seed, current_kind,
               current_seed);
  });
  auto run_world = run_seed<World>;
  if (options->draw == datacenters::draw_plan) run_world = run_seed<datacenters::World>;
  if (options->draw == restores::draw_plan) run_world = run_seed<restores::World>;
  if (options->draw == machines::draw_plan) run_world = run_seed<machines::World>;
  if (options->draw == lasting::draw_plan) run_world = run_seed<lasting::World>;
  bool good = true;
  for (uint64_t i = 0; i < options->count; ++i) {
    good = run_world(options->first + i, *options) && good;
    if (!good && options->stop) break;
    std::fflush(stdout);
  }
  return good ? 0 : 1;
}

}  // namespace
}  // namespace witan::sim

int main(int argc, char** argv) { return witan::sim::run(argc, argv); }
