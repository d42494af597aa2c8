// ConfigBase: runs a configuration::Follower on the loop, and its parser and file writes on threads of their own.
#include "witan/config.h"

#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <exception>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/boot_clock.h"
#include "client/library/detached_threads.h"
#include "client/library/engine.h"
#include "client/library/session_state.h"
#include "client/library/user_code.h"
#include "client/library/watch_state.h"
#include "foundation/os/files/replace_file.h"
#include "foundation/os/machine.h"
#include "recipes/configuration/follower.h"
#include "recipes/configuration/library/follow_file.h"

namespace witan {
namespace library {
namespace {

using ConfigValue = std::shared_ptr<const void>;  // the user's T
using ConfigParser = Callable<Result<ConfigValue>(std::string_view)>;
using ConfigCallback = Callable<void(ConfigValue, int64_t, Callable<void()> done)>;

ConfigCallback done_at_return(Callable<void(ConfigValue, int64_t)> on_change) {
  if (!on_change) return {};
  return [on_change = std::move(on_change)](ConfigValue value, int64_t version, const Callable<void()>& done) {
    on_change(std::move(value), version);
    done();
  };
}

// A configuration::Parsed is an adopted ConfigValue, so that the user's destructor never runs on the loop.
const ConfigValue& config_value_in(const configuration::Parsed& parsed) {
  return *static_cast<const ConfigValue*>(parsed.get());
}

Result<ConfigValue> run_config_parser(const ConfigParser& parser, std::string_view bytes) {
  try {
    return parser(bytes);
  } catch (const std::bad_alloc&) {
    return fail(Code::Exhausted, "the parser has run out of memory");
  } catch (const std::exception& thrown) {
    return fail(Code::Invalid, fmt::format("the parser has thrown: {}", thrown.what()));
  } catch (...) {
    return fail(Code::Invalid, "the parser has thrown an exception");
  }
}

Result<configuration::Parsed> adopt_config_value(Engine& engine, Result<ConfigValue> value) {
  return configuration::Parsed(engine.adopt(TRY(std::move(value))));
}

// Returns null for an empty path. The path becomes absolute, because the program may change its directory later.
std::shared_ptr<os::ReplacedFile> cache_file_at(const std::string& path) {
  if (path.empty()) return nullptr;
  return std::make_shared<os::ReplacedFile>(os::absolute_path(path), S_IRUSR | S_IWUSR);
}

}  // namespace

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
  void set_ready(const Result<>& ready) {
    const std::lock_guard lock(mutex_);
    ready_ = ready;
    changed_.notify_all();
  }

  void set_denial(const std::optional<Error>& denial) {
    const std::lock_guard lock(mutex_);
    denial_ = denial;
  }

  Result<> wait_ready(const std::string& name, const Wait& wait, Duration with_version) const {
    const Instant end = boot_now() + wait.limit();
    std::unique_lock lock(mutex_);
    const auto refused = [this] { return denial_ || (!ready_ && ready_.error().code != Code::Timeout); };
    changed_.wait_for(lock, wait.stop(), wait.limit(), [&] { return in_use_->parsed != nullptr || refused(); });
    if (in_use_->parsed == nullptr) {
      const Error& missing = ready_.error();  // A follower without a version is never ready.
      if (denial_ && missing.code == Code::Timeout) return *denial_;
      return fail(missing.code, fmt::format("there is no version of {}: {}", name, missing.message));
    }
    changed_.wait_for(lock, wait.stop(), std::min(end - boot_now(), with_version),
                      [this] { return ready_.has_value() || denial_; });
    return denial_ ? *denial_ : Result<>();
  }

 private:
  mutable std::mutex mutex_;
  mutable std::condition_variable_any changed_;
  std::unique_ptr<const ConfigInUse> in_use_ = std::make_unique<const ConfigInUse>();
  std::atomic<const ConfigInUse*> published_ = in_use_.get();
  Result<> ready_ = Error{Code::Timeout, "no server has answered"};
  std::optional<Error> denial_;  // the program may not answer pushes
};

// All functions may be called from any thread.
class ConfigState {
 public:
  struct Setup {
    ConfigParser parser;
    ConfigOptions options;
    ConfigCallback on_change;
    int64_t earlier_version = 0;  // as in configuration::FollowerOptions
  };

  ConfigState(std::shared_ptr<SessionState> session, std::string_view name, Setup setup);
  ~ConfigState();
  ConfigState(const ConfigState&) = delete;
  ConfigState& operator=(const ConfigState&) = delete;

  static ConfigBase handle_of(std::shared_ptr<ConfigState> state) { return ConfigBase(std::move(state)); }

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
  // Adds the version of the cache file to `options`. Returns the reason if an existing file cannot be used now.
  Result<> read_cache_file(configuration::FollowerOptions& options) const;
  // Parses the fallback and the cache file. Error: Invalid if the parser rejects the fallback.
  Result<configuration::FollowerOptions> follower_options(const Setup& setup) const;
  // Connects the follower with the threads of the parser, the callback and the cache file.
  configuration::Follower::Handlers handlers(ConfigCallback on_change) const;

  const std::shared_ptr<SessionState> session_;  // lives longer than the follower
  Result<configuration::Keys> keys_;             // or the reason why there is no follower
  const std::shared_ptr<const ConfigParser> parser_;
  const std::shared_ptr<os::ReplacedFile> cache_file_;  // may be null
  const std::shared_ptr<LatestConfig> latest_ = std::make_shared<LatestConfig>();
  const Cancelled cancelled_ = std::make_shared<std::atomic<bool>>(false);
  // For tasks on the loop, which may outlive this object. Valid there until `cancelled_` is set.
  const std::shared_ptr<configuration::Follower*> follower_on_loop_ = std::make_shared<configuration::Follower*>();
  const DetachedThreads threads_{"witan-config"};  // parse and write
  std::optional<OnLoop<configuration::Follower>> follower_;
};

ConfigState::ConfigState(std::shared_ptr<SessionState> session, std::string_view name, Setup setup)
    : session_(std::move(session)), keys_(configuration::Keys::of(name)),
      parser_(engine().adopt(std::move(setup.parser))), cache_file_(cache_file_at(setup.options.cache_file)) {
  if (!keys_) return;
  Result<configuration::FollowerOptions> start = follower_options(setup);
  if (!start) {
    keys_ = std::move(start).error();
    return;
  }
  if (start->initial) latest_->set(*start->initial, false);
  follower_.emplace(session_->shared_engine(), [owner = session_, keys = *keys_, start = *std::move(start),
                                                handlers = handlers(std::move(setup.on_change)),
                                                on_loop = follower_on_loop_](client::Api&) mutable {
    auto made =
        std::make_unique<configuration::Follower>(owner->on_loop(), keys, std::move(start), std::move(handlers));
    *on_loop = made.get();
    return made;
  });
}

// The exit of the process waits for the callbacks of destroyed clients. This callback extends that wait to a running
// parser, which may use globals, and to the cache file.
ConfigState::~ConfigState() {
  *cancelled_ = true;
  if (follower_ && !engine().forked()) engine().call_back([threads = threads_] { threads.wait_for_end(seconds(1)); });
}

Result<> ConfigState::read_cache_file(configuration::FollowerOptions& options) const {
  constexpr size_t kMaxFileMiB = 2;  // a version and its header
  const Result<std::string> file = cache_file_->read(kMaxFileMiB);
  if (!file && file.error().code == Code::NotFound) return {};
  if (!file) {
    options.earlier_version = configuration::kUnknownVersion;
    return file.error();
  }
  const configuration::CachedVersion cached = TRY(configuration::decode_cache_file(*keys_, *file));
  Result<configuration::Parsed> parsed = adopt_config_value(engine(), run_config_parser(*parser_, cached.bytes));
  if (parsed) {
    options.initial = {cached.id, Blob(cached.bytes), *std::move(parsed)};
    return {};
  }
  if (configuration::is_temporary(parsed.error())) options.unparsed = {cached.id, Blob(cached.bytes), nullptr};
  return parsed.error();
}

Result<configuration::FollowerOptions> ConfigState::follower_options(const Setup& setup) const {
  const ConfigOptions& options = setup.options;
  configuration::FollowerOptions out{.name = options.program.empty() ? process_name() : options.program,
                                     .token = os::random_seed(),
                                     .parse_timeout = Wait(options.parse_timeout).limit(),
                                     .earlier_version = setup.earlier_version,
                                     .observes = options.observe};
  if (options.fallback) {
    Result<configuration::Parsed> parsed = adopt_config_value(engine(), run_config_parser(*parser_, *options.fallback));
    if (!parsed) return fail(Code::Invalid, "the parser rejects the fallback: " + parsed.error().message);
    out.initial = {{}, Blob(*options.fallback), *std::move(parsed)};
  }
  if (cache_file_ == nullptr) return out;
  cache_file_->remove_abandoned_drafts();
  const Result<> cached = read_cache_file(out);
  if (!cached) {
    out.cache_warning = fmt::format("the cache file {} was not used: {}", options.cache_file, cached.error().message);
  }
  return out;
}

// The threads may outlive the engine, and must not delay its end.
configuration::Follower::Handlers ConfigState::handlers(ConfigCallback on_change) const {
  const std::weak_ptr<Engine> weak = session_->shared_engine();
  configuration::Follower::Handlers out;
  out.use = [latest = latest_](const configuration::Version& version, bool canary) { latest->set(version, canary); };
  out.on_denial = [latest = latest_](const std::optional<Error>& denial) { latest->set_denial(denial); };
  out.on_readiness = [latest = latest_](const Result<>& ready) { latest->set_ready(ready); };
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
    out.announce = [&owner = engine(), weak, callback = engine().adopt(std::move(on_change)), cancelled = cancelled_,
                    follower = follower_on_loop_](const configuration::Version& version, Task done) {
      const auto applied = [weak, done = std::make_shared<Task>(std::move(done))] {
        const std::shared_ptr<Engine> living = weak.lock();
        if (living != nullptr && !living->forked()) living->post([done](client::Api&) { (*done)(); });
      };
      owner.call_back([&owner, callback, cancelled, follower, version, applied] {
        if (*cancelled) return;
        const int64_t number = version.id.number;
        const auto thrown = exception_of([&] { (*callback)(config_value_in(version.parsed), number, applied); });
        if (!thrown || owner.forked()) return;
        owner.post([cancelled, follower, number, reason = "on_change has thrown: " + *thrown](client::Api&) {
          if (!*cancelled) (*follower)->report_failure(number, reason);
        });
        applied();
      });
    };
  }
  if (cache_file_ == nullptr) return out;
  out.store = [weak, threads = threads_, keys = *keys_, file = cache_file_](const configuration::Version& version,
                                                                            Done<void> done) {
    const auto answer = [weak, done = std::make_shared<Done<void>>(std::move(done))](const Result<>& written) {
      if (const auto owner = weak.lock()) owner->post([done, written](client::Api&) { (*done)(written); });
    };
    const Result<> started = threads.start([answer, keys, file, id = version.id, bytes = version.bytes] {
      const auto replaced = file->replace(configuration::encode_cache_file(keys, {id, bytes}));
      answer(replaced ? Result<>() : replaced.error());
    });
    if (!started) answer(started);
  };
  return out;
}

ConfigBase follow_for_file(const Session& session, std::string_view name, FileFollower follower) {
  ConfigState::Setup setup{.options = std::move(follower.options), .earlier_version = follower.earlier_version};
  setup.parser = [check = std::move(follower.check)](std::string_view bytes) -> Result<ConfigValue> {
    TRY(check(bytes));
    return ConfigValue(std::make_shared<const std::string>(bytes));
  };
  setup.on_change =
      done_at_return([on_change = std::move(follower.on_change)](const ConfigValue& value, int64_t version) {
        on_change(std::static_pointer_cast<const std::string>(value), version);
      });
  return ConfigState::handle_of(std::make_shared<ConfigState>(Access::state(session), name, std::move(setup)));
}

}  // namespace library

ConfigBase::ConfigBase(const Session& session, std::string_view name, Parse parse, ConfigOptions options,
                       Notify on_change)
    : state_(std::make_shared<library::ConfigState>(
          library::Access::state(session), name,
          library::ConfigState::Setup{std::move(parse), std::move(options),
                                      library::done_at_return(std::move(on_change))})) {}

ConfigBase ConfigBase::with_later_notice(const Session& session, std::string_view name, Parse parse,
                                         ConfigOptions options, NotifyLater on_change) {
  library::ConfigState::Setup setup{std::move(parse), std::move(options), std::move(on_change)};
  return ConfigBase(std::make_shared<library::ConfigState>(library::Access::state(session), name, std::move(setup)));
}

ConfigBase::ConfigBase(std::shared_ptr<library::ConfigState> state) : state_(std::move(state)) {}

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
