// ConfigBase: runs a configuration::Follower on the loop, and its parser and file writes on threads of their own.
#include "witan/config.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <climits>
#include <condition_variable>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "configuration/follower.h"
#include "library/access.h"
#include "library/boot_clock.h"
#include "library/configuration/replace_file.h"
#include "library/engine.h"
#include "library/session_state.h"
#include "library/signals_blocked.h"
#include "library/user_code.h"
#include "library/watch_state.h"
#include "os/input_file.h"
#include "os/loop.h"
#include "os/machine.h"

namespace witan {
namespace library {
namespace {

using ConfigValue = std::shared_ptr<const void>;  // the user's T
using ConfigParser = std::function<Result<ConfigValue>(std::string_view)>;
using ConfigCallback = std::function<void(ConfigValue, int64_t)>;

// A configuration::Parsed is an adopted ConfigValue, so that the user's destructor never runs on the loop.
const ConfigValue& config_value_in(const configuration::Parsed& parsed) {
  return *static_cast<const ConfigValue*>(parsed.get());
}

Result<ConfigValue> run_config_parser(const ConfigParser& parser, std::string_view bytes) {
  try {
    return parser(bytes);
  } catch (const std::exception& thrown) {
    return fail(Code::Invalid, fmt::format("the parser has thrown: {}", thrown.what()));
  } catch (...) {
    return fail(Code::Invalid, "the parser has thrown an exception");
  }
}

Result<configuration::Parsed> adopt_config_value(Engine& engine, Result<ConfigValue> value) {
  return configuration::Parsed(engine.adopt(TRY(std::move(value))));
}

// The program may change its directory later.
std::string absolute_cache_path(const std::string& path) {
  std::array<char, PATH_MAX> directory{};
  if (path.empty() || path.starts_with('/') || ::getcwd(directory.data(), directory.size()) == nullptr) return path;
  return fmt::format("{}/{}", directory.data(), path);
}

}  // namespace

// The threads that parse and write for one follower. A follower without changes has no thread. The threads are
// detached, because a parser may never return.
class ConfigThreads {
 public:
  Result<> start(Task work) const {
    const SignalsBlocked blocked;
    const std::lock_guard lock(state_->mutex);
    try {
      std::thread([state = state_, work = std::move(work)]() mutable {
        os::name_this_thread("witan-config");
        std::exchange(work, nullptr)();
        const std::lock_guard at_end(state->mutex);
        --state->running;
        state->ended.notify_all();
      }).detach();
    } catch (const std::system_error& error) {
      return fail(Code::Exhausted, fmt::format("the program cannot start a thread: {}", error.what()));
    }
    ++state_->running;
    return {};
  }
  void wait_for_end(Duration limit) const {
    std::unique_lock lock(state_->mutex);
    state_->ended.wait_for(lock, limit, [this] { return state_->running == 0; });
  }

 private:
  struct State {
    std::mutex mutex;
    std::condition_variable ended;
    size_t running = 0;
  };

  std::shared_ptr<State> state_ = std::make_shared<State>();  // shared by the copies of this object
};

struct ConfigInUse {
  configuration::Parsed parsed;  // null: no version
  int64_t number = 0;
  bool canary = false;
};

// The version in use and the readiness, written by the loop and read by user threads.
class LatestConfig {
 public:
  // The result owns nothing that must be destroyed on the callback thread, so a forked child may drop it.
  struct Copy {
    ConfigValue value;
    int64_t number = 0;
    bool canary = false;
  };

  // In a forked child the mutex may be locked for ever. No thread of the child writes, and `published_` is valid at
  // each instant, so the child reads without the mutex.
  Copy get(const Engine& engine) const {
    std::unique_lock lock(mutex_, std::try_to_lock);
    if (!lock.owns_lock() && !engine.forked()) lock.lock();
    const ConfigInUse& now = *published_;
    return {now.parsed != nullptr ? config_value_in(now.parsed) : nullptr, now.number, now.canary};
  }
  void set(const configuration::Version& version, bool canary) {
    auto next = std::make_unique<const ConfigInUse>(ConfigInUse{version.parsed, version.id.number, canary});
    const std::lock_guard lock(mutex_);
    published_ = next.get();
    in_use_.swap(next);
    changed_.notify_all();
  }
  void set_missing(const std::string& missing) {
    const std::lock_guard lock(mutex_);
    missing_ = missing;
    changed_.notify_all();
  }

  Result<> wait_ready(const std::string& name, const Wait& wait, Duration with_version) const {
    const Instant end = boot_now() + wait.limit();
    std::unique_lock lock(mutex_);
    if (!changed_.wait_for(lock, wait.stop(), wait.limit(), [this] { return in_use_->parsed != nullptr; })) {
      return fail(Code::Timeout, fmt::format("there is no version of {}: {}", name, missing_));
    }
    changed_.wait_for(lock, wait.stop(), std::min(end - boot_now(), with_version), [this] { return missing_.empty(); });
    return {};
  }

 private:
  mutable std::mutex mutex_;
  mutable std::condition_variable_any changed_;
  std::unique_ptr<const ConfigInUse> in_use_ = std::make_unique<const ConfigInUse>();
  std::atomic<const ConfigInUse*> published_ = in_use_.get();
  std::string missing_ = "no server has answered";
};

// All functions may be called from any thread.
class ConfigState {
 public:
  ConfigState(std::shared_ptr<SessionState> session, std::string_view name, ConfigParser parser, ConfigOptions options,
              ConfigCallback on_change);
  ~ConfigState();
  ConfigState(const ConfigState&) = delete;
  ConfigState& operator=(const ConfigState&) = delete;

  LatestConfig::Copy latest() const { return latest_->get(engine()); }
  Result<> wait_ready(const Wait& wait) const {
    if (!keys_) return keys_.error();
    if (auto refused = engine().refusal()) return *std::move(refused);
    return latest_->wait_ready(keys_->name(), wait, engine().timeout());
  }
  void run(Function<void(configuration::Follower&)> task) {
    if (follower_ && !engine().forked()) follower_->run(std::move(task));
  }

 private:
  Engine& engine() const { return session_->engine(); }
  Result<configuration::Version> read_cache_file() const;
  Result<configuration::FollowerOptions> follower_options(ConfigOptions options) const;
  configuration::Follower::Handlers handlers(ConfigCallback on_change) const;

  const std::shared_ptr<SessionState> session_;  // lives longer than the follower
  Result<configuration::Keys> keys_;             // or the reason why there is no follower
  const std::shared_ptr<const ConfigParser> parser_;
  const std::string cache_file_;
  const std::shared_ptr<LatestConfig> latest_ = std::make_shared<LatestConfig>();
  const Cancelled cancelled_ = std::make_shared<std::atomic<bool>>(false);
  const ConfigThreads threads_;
  std::optional<OnLoop<configuration::Follower>> follower_;
};

ConfigState::ConfigState(std::shared_ptr<SessionState> session, std::string_view name, ConfigParser parser,
                         ConfigOptions options, ConfigCallback on_change)
    : session_(std::move(session)), keys_(configuration::Keys::of(name)), parser_(engine().adopt(std::move(parser))),
      cache_file_(absolute_cache_path(options.cache_file)) {
  if (!keys_) return;
  Result<configuration::FollowerOptions> start = follower_options(std::move(options));
  if (!start) {
    keys_ = std::move(start).error();
    return;
  }
  if (start->initial) latest_->set(*start->initial, false);
  follower_.emplace(session_->shared_engine(), [owner = session_, keys = *keys_, start = *std::move(start),
                                                handlers = handlers(std::move(on_change))](client::Api&) mutable {
    return std::make_unique<configuration::Follower>(owner->on_loop(), keys, std::move(start), std::move(handlers));
  });
}

// The exit of the process waits for the callbacks of destroyed clients. This callback extends that wait to a running
// parser, which may use globals, and to the cache file.
ConfigState::~ConfigState() {
  *cancelled_ = true;
  if (follower_ && !engine().forked()) engine().call_back([threads = threads_] { threads.wait_for_end(seconds(1)); });
}

Result<configuration::Version> ConfigState::read_cache_file() const {
  constexpr size_t kMaxFileMiB = 2;  // a version and its header
  TRY(check_replaceable(cache_file_));
  const std::string file = TRY(os::read_whole_file(cache_file_, kMaxFileMiB));
  const configuration::CachedVersion cached = TRY(configuration::decode_cache_file(*keys_, file));
  configuration::Parsed parsed = TRY(adopt_config_value(engine(), run_config_parser(*parser_, cached.bytes)));
  return configuration::Version{cached.id, Blob(cached.bytes), std::move(parsed)};
}

Result<configuration::FollowerOptions> ConfigState::follower_options(ConfigOptions options) const {
  configuration::FollowerOptions out{.name = options.program.empty() ? process_name() : options.program,
                                     .token = os::random_seed(),
                                     .parse_timeout = Wait(options.parse_timeout).limit()};
  if (options.fallback) {
    Result<configuration::Parsed> parsed = adopt_config_value(engine(), run_config_parser(*parser_, *options.fallback));
    if (!parsed) return fail(Code::Invalid, "the parser rejects the fallback: " + parsed.error().message);
    out.initial = {{}, Blob(*options.fallback), *std::move(parsed)};
  }
  if (cache_file_.empty() || ::access(cache_file_.c_str(), F_OK) != 0) return out;
  if (Result<configuration::Version> cached = read_cache_file()) {
    out.initial = *std::move(cached);
  } else {
    out.cache_warning = fmt::format("the cache file {} was not used: {}", cache_file_, cached.error().message);
  }
  return out;
}

// The threads may outlive the engine, and must not delay its end.
configuration::Follower::Handlers ConfigState::handlers(ConfigCallback on_change) const {
  const std::weak_ptr<Engine> weak = session_->shared_engine();
  configuration::Follower::Handlers out;
  out.use = [latest = latest_](const configuration::Version& version, bool canary) { latest->set(version, canary); };
  out.on_readiness = [latest = latest_](const std::string& missing) { latest->set_missing(missing); };
  out.parse = [weak, threads = threads_, parser = parser_, cancelled = cancelled_](const Blob& bytes,
                                                                                   Done<configuration::Parsed> done) {
    return threads.start([weak, parser, cancelled, bytes, done = std::move(done)]() mutable {
      if (*cancelled) return;
      Result<ConfigValue> value = run_config_parser(*parser, bytes);
      const std::shared_ptr<Engine> owner = weak.lock();
      if (owner == nullptr) return;
      owner->post([done = std::move(done), parsed = adopt_config_value(*owner, std::move(value))](
                      client::Api&) mutable { done(std::move(parsed)); });
    });
  };
  if (on_change) {
    out.announce = [&owner = engine(), callback = engine().adopt(std::move(on_change)), cancelled = cancelled_](
                       const configuration::Version& version, Task done) {
      owner.call_back([&owner, callback, cancelled, version, done = std::move(done)]() mutable {
        if (*cancelled) return;
        (*callback)(config_value_in(version.parsed), version.id.number);
        owner.post([done = std::move(done)](client::Api&) mutable { done(); });
      });
    };
  }
  if (cache_file_.empty()) return out;
  out.store = [weak, threads = threads_, keys = *keys_, path = cache_file_](const configuration::Version& version,
                                                                            Done<void> done) {
    const auto answer = [weak, done = std::make_shared<Done<void>>(std::move(done))](const Result<>& written) {
      if (const auto owner = weak.lock()) owner->post([done, written](client::Api&) { (*done)(written); });
    };
    const Result<> started = threads.start([answer, keys, path, id = version.id, bytes = version.bytes] {
      answer(replace_file(path, configuration::encode_cache_file(keys, {id, bytes}), S_IRUSR | S_IWUSR));
    });
    if (!started) answer(started);
  };
  return out;
}

}  // namespace library

ConfigBase::ConfigBase(const Session& session, std::string_view name, Parse parse, ConfigOptions options,
                       Notify on_change)
    : state_(std::make_shared<library::ConfigState>(library::Access::state(session), name, std::move(parse),
                                                    std::move(options), std::move(on_change))) {}

Result<> ConfigBase::wait_ready(const Wait& wait) const { return state_->wait_ready(wait); }
ConfigBase::Value ConfigBase::value() const { return state_->latest().value; }
int64_t ConfigBase::version() const { return state_->latest().number; }
bool ConfigBase::in_canary() const { return state_->latest().canary; }

void ConfigBase::report_failure(int64_t version, std::string reason) const {
  state_->run([version, reason = std::move(reason)](configuration::Follower& follower) mutable {
    follower.report_failure(version, std::move(reason));
  });
}

void ConfigBase::clear_failure() const {
  state_->run([](configuration::Follower& follower) { follower.clear_failure(); });
}

}  // namespace witan
