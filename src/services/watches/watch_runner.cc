#include "services/watches/watch_runner.h"

#include <algorithm>
#include <atomic>
#include <thread>
#include <utility>

#include "foundation/base/lasting_warning.h"
#include "services/watches/watch_handler.h"

namespace witan::watches {
namespace {

Result<> run_configured_handler(const Watch& watch, const WatchUpdate& update, const std::stop_token& stop) {
  if (!watch.http.url.empty()) return without_exception([&] { return call_watch_handler(watch.http, update, stop); });
  os::Job job = watch_job(watch, update, stop);
  job.isolated = true;
  const os::JobResult result = TRY(os::run_job(job));
  if (result.exit_code != 0) return fail(Code::Refused, result.failure());
  return {};
}

}  // namespace

struct WatchRunner::Running {
  Running(Watch definition, const WatchRunner& runner)
      : watch(std::move(definition)), thread([this, &runner](const std::stop_token& stop) {
          follow(runner, stop);
          ended = true;
        }) {}

  void follow(const WatchRunner& runner, const std::stop_token& stop) const {
    http::ConsulClient client;
    client.servers = {runner.http_};
    client.stop = stop;
    client.tls = runner.tls_;
    client.token = watch.token;
    LastingWarning failure(runner.log_, "watch_fails");
    LastingWarning outage(runner.log_, "watch_fails");
    const auto on_update = [&, first = true](WatchUpdate update) mutable {
      // The cluster keeps events, and a restart must not repeat their actions.
      if (std::exchange(first, false) && watch.type == "event") update.json = "[]";
      const Result<> handled = run_configured_handler(watch, update, stop);
      failure.set_raised(!handled);
      if (!handled && !stop.stop_requested()) {
        runner.log_.error("the handler of the watch on {} failed: {}", watch.path, handled.error().message);
      }
      return true;
    };
    const auto on_outage = [&](const Error& error) {
      outage.set_raised(true);
      runner.log_.warn("the watch on {} is repeated until it gets an answer: {}", watch.path, error.message);
    };
    follow_watch(watch, client, on_update, on_outage, [&outage] { outage.end(); });
  }

  const Watch watch;
  std::atomic<bool> ended = false;
  std::jthread thread;
};

WatchRunner::WatchRunner(env::Address http, Logger log, os::TlsClient tls)
    : http_(std::move(http)), log_(std::move(log)), tls_(std::move(tls)) {}

WatchRunner::~WatchRunner() { set({}); }

void WatchRunner::set(std::vector<Watch> watches) {
  std::erase_if(ending_, [](const auto& one) { return one->ended.load(); });
  for (std::unique_ptr<Running>& old : std::exchange(running_, {})) {
    if (const auto same = std::ranges::find(watches, old->watch); same != watches.end()) {
      watches.erase(same);
      running_.push_back(std::move(old));
    } else {
      old->thread.request_stop();
      ending_.push_back(std::move(old));
    }
  }
  running_.reserve(running_.size() + watches.size());
  for (Watch& watch : watches) running_.push_back(std::make_unique<Running>(std::move(watch), *this));
}

}  // namespace witan::watches
