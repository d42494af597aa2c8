#include "core/node/testing/cluster.h"

#include <algorithm>
#include <utility>

#include "foundation/base/check.h"

namespace witan::node::testing {

// ---- A member -----------------------------------------------------------------------------------

Member::Member(TestLoop& base, TestNetwork& network, Options options, uint64_t seed, Duration state_lag)
    : base_(base), network_(network), options_(std::move(options)), seed_(seed), state_lag_(state_lag) {}

Member::~Member() {
  if (running()) kill();
}

Member::Process::Process(env::testing::Scheduler& scheduler, Duration state_lag)
    : TestProcess(scheduler), state_loop(scheduler, clock, pause), file_pace(Rng(2), Duration::zero()),
      file_worker(scheduler, loop, pause, file_pace) {
  state_loop.set_lag(state_lag);
}

void Member::start() {
  CHECK(!node_, "{} runs already", options_.name);
  process_ = &base_.make<Process>(base_.scheduler, state_lag_);
  env::Loop& loop = process_->loop;
  const Environment environment{.disk = disk_,
                                .network = network_,
                                .loop = loop,
                                .state_loop = state_lag_ == Duration::zero() ? loop : process_->state_loop,
                                .log_worker = process_->worker,
                                .file_worker = process_->file_worker,
                                .seed = ++seed_};
  std::optional<Result<>> prepared;
  const auto preparation = Node::prepare(options_, environment, [&](Result<> result) { prepared = std::move(result); });
  CHECK(base_.run_until([&] { return prepared.has_value(); }), "Node::prepare() did not finish");
  CHECK(prepared->has_value(), "{}", prepared->error().message);
  auto opened = Node::open(options_, environment);
  CHECK(opened.has_value(), "{}", opened.error().message);
  node_ = std::move(*opened);
  client_ = node_->make_client(loop);
  ready_ = false;
  node_->on_ready([this] { ready_ = true; });
  node_->on_fatal([this](Error error) { fatal_ = std::move(error); });
  node_->on_removed([this](Error error) { fatal_ = std::move(error); });
  const auto started = node_->start();
  CHECK(started.has_value(), "{}", started.error().message);
}

void Member::kill() {
  process_->state_loop.close();
  process_->close();
  process_->file_worker.close();
  client_.reset();
  node_.reset();
  disk_.release_locks();
}

// ---- The cluster --------------------------------------------------------------------------------

Cluster::Cluster(size_t size, const Function<void(Options&)>& change, Duration state_lag) {
  std::vector<Options::Initial> initial;
  for (size_t i = 1; i <= size; ++i) {
    initial.push_back({fmt::format("n{}", i), fmt::format("http://10.0.0.{}:2380", i)});
  }
  for (size_t i = 0; i < size; ++i) {
    Options options;
    options.name = initial[i].name;
    options.data_dir = "data";
    options.peer_listen = *env::parse_address(initial[i].peer_url);
    options.peer_url = initial[i].peer_url;
    options.client_urls = {fmt::format("http://10.0.0.{}:2379", i + 1)};
    options.initial_cluster = initial;
    options.log_segment_bytes = size_t{256} << 10;
    const_cast<Function<void(Options&)>&>(change)(options);
    members_.push_back(std::make_unique<Member>(loop_, network_, std::move(options), 1000 * (i + 1), state_lag));
  }
}

void Cluster::start() {
  for (const auto& member : members_) member->start();
}

Member* Cluster::leader(Duration patience) {
  Member* found = nullptr;
  run_until(
      [&] {
        found = nullptr;
        for (const auto& member : members_) {
          if (!member->running()) continue;
          const Status seen = status(*member);
          if (seen.revision == store::Revision(1) && !member->ready()) return false;
          const auto named =
              std::ranges::find_if(members_, [&](const auto& m) { return m->running() && m->id() == seen.leader; });
          if (named == members_.end() || (found != nullptr && found != named->get())) return false;
          found = named->get();
        }
        return found != nullptr;
      },
      patience);
  return found;
}

std::optional<Outcome> Cluster::put(Member& member, std::string_view key, std::string_view value, Duration patience) {
  return propose(member, store::Put{.key = key, .value = value}, patience);
}

std::optional<Outcome> Cluster::erase(Member& member) {
  return propose(member, store::DeleteRange{.range = {.begin = {}, .end = {}}}, seconds(30));
}

std::optional<Outcome> Cluster::propose(Member& member, const store::Body& body, Duration patience) {
  auto outcome = std::make_shared<std::optional<Outcome>>();
  member.client().propose(Caller::member(), body, [outcome](Outcome o) { *outcome = std::move(o); });
  run_until([&] { return outcome->has_value(); }, patience);
  return std::move(*outcome);
}

std::string Cluster::local(Member& member, std::string_view key) {
  auto value = std::make_shared<std::optional<std::string>>();
  member.client().read(Caller::member(), store::Range{.range = {.begin = key, .end = {}, .single = true}},
                       Consistency::Local, [value](const Answer<Done>& done) {
                         const auto& items = std::get<store::RangeResult>(done->reply.result).items;
                         *value = items.empty() ? "" : std::string(items[0].version->value.view());
                       });
  CHECK(run_until([&] { return value->has_value(); }), "a local read was not answered");
  return **value;
}

Status Cluster::status(Member& member) {
  auto status = std::make_shared<std::optional<Status>>();
  member.client().status([status](Status s) { *status = std::move(s); });
  CHECK(run_until([&] { return status->has_value(); }), "a status request was not answered");
  return **status;
}

}  // namespace witan::node::testing
