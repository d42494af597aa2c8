// `witan config follow`.
#include <sys/stat.h>

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/base/text.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/reloaded_file.h"
#include "program/cli/signal_queue.h"
#include "program/cli/terminal.h"
#include "recipes/configuration/commands/commands.h"
#include "recipes/configuration/commands/hooks.h"
#include "recipes/configuration/follower.h"
#include "recipes/configuration/format.h"
#include "recipes/configuration/library/follow_file.h"

namespace witan::cli {
namespace {

constexpr Duration kFollowTick = seconds(1);  // between two comparisons of the file with its version
constexpr size_t kFollowedFileMiB = configuration::kMaxVersionBytes >> 20;

// Returns nothing without --mode.
Result<std::optional<mode_t>> followed_file_mode(const Arguments& arguments) {
  if (!arguments.has("--mode")) return std::nullopt;
  const std::optional<mode_t> mode = whole_text_as<mode_t>(arguments.text("--mode"), 8);
  if (mode && *mode <= ACCESSPERMS && (*mode & S_IRUSR) != 0) return mode;
  return fail(Code::Invalid, "--mode: expected an octal mode with which the owner can read, such as 640");
}

// The file and the commands of one follower. The threads of the library share this object with the main thread.
class FollowedFile {
 public:
  // Without `mode`, an existing file keeps its mode, and a new file is private, because a configuration may have
  // secrets.
  FollowedFile(const ClientCommand& command, const Arguments& arguments, std::optional<mode_t> mode)
      : name_(arguments.text("NAME")), path_(arguments.text("FILE")), json_(command.json), mode_(mode),
        file_(path_, !arguments.text("--reload").empty(), mode.value_or(S_IRUSR | S_IWUSR)),
        hooks_(arguments, file_.file()) {}

  // Starts to follow. `self` must point to this object. Error: the file cannot be replaced.
  Result<> start(const std::shared_ptr<FollowedFile>& self, const Session& session, ConfigOptions options);
  // Applies the version again if someone has changed the file, or if the last write or start of the reload has failed.
  void repair();
  // Leaves a canary, because no follower would take the version on trial out of the file later.
  void stop();
  Result<> ready() const { return config_->wait_ready(Duration::zero()); }

 private:
  // The callback of the library.
  void on_change(std::shared_ptr<const std::string> bytes, int64_t version);

  // Writes the file and runs the reload as far as needed, and reports the outcome to the terminal and the cluster.
  // Requires mutex_ and a version.
  void apply();
  // Gives --mode to a file that had another mode before, or from which the umask has taken bits.
  Result<> set_mode() const;

  const std::string name_;
  const std::string path_;
  const bool json_;
  const std::optional<mode_t> mode_;
  ReloadedFile file_;
  FollowerHooks hooks_;

  std::mutex mutex_;  // guards the fields below, and is held during a reload. Only the main thread changes config_
  std::condition_variable applied_;
  std::optional<ConfigBase> config_;
  std::shared_ptr<const std::string> bytes_;
  int64_t version_ = 0;
  Result<> outcome_;  // of the last apply() of version_
};

Result<> FollowedFile::start(const std::shared_ptr<FollowedFile>& self, const Session& session, ConfigOptions options) {
  TRY(file_.file().check());
  TRY(set_mode());
  file_.file().remove_abandoned_drafts();
  library::FileFollower follower;
  follower.options = std::move(options);
  // The check ends before the library stops waiting for the check.
  follower.options.parse_timeout = hooks_.limit() + FollowerHooks::kEndTime;
  // An existing file does not tell the number of its version.
  const Result<std::string> content = file_.file().read(kFollowedFileMiB);
  const bool missing = !content && content.error().code == Code::NotFound;
  follower.earlier_version = missing ? 0 : configuration::kUnknownVersion;
  follower.check = [self](std::string_view bytes) { return self->hooks_.check(bytes); };
  follower.on_change = [self](std::shared_ptr<const std::string> bytes, int64_t version) {
    self->on_change(std::move(bytes), version);
  };
  const std::lock_guard lock(mutex_);
  config_ = library::follow_for_file(session, name_, std::move(follower));
  return {};
}

void FollowedFile::on_change(std::shared_ptr<const std::string> bytes, int64_t version) {
  const std::lock_guard lock(mutex_);
  if (!config_) return;
  bytes_ = std::move(bytes);
  version_ = version;
  outcome_ = {};
  apply();
  applied_.notify_all();
}

void FollowedFile::repair() {
  const std::unique_lock lock(mutex_, std::try_to_lock);
  if (!lock.owns_lock() || bytes_ == nullptr) return;
  // A reload that has run is not repeated, because it may have had effects.
  const bool unfinished = !outcome_ && outcome_.error().code == Code::Io;
  if (unfinished || file_.differs(*bytes_)) apply();
}

void FollowedFile::apply() {
  const Result<> previous = outcome_;
  const bool changes = file_.differs(*bytes_);
  outcome_ = changes ? file_.write(*bytes_) : Result<>();
  if (outcome_) outcome_ = set_mode();
  if (outcome_) outcome_ = file_.reload([this] { return hooks_.reload(version_); });
  if (!outcome_) {
    if (outcome_ == previous) return;
    print_error(fmt::format("witan: version {} has failed: {}", version_, outcome_.error().message));
    config_->report_failure(version_, outcome_.error().message);
    return;
  }
  if (!previous) config_->clear_failure();
  print_now(json_ ? wire::JsonObject().bytes("file", path_).field("version", version_).field("changed", changes).line()
                  : fmt::format("{} has version {}\n", one_line_of(path_), version_));
}

Result<> FollowedFile::set_mode() const {
  struct stat facts{};
  if (!mode_ || ::stat(path_.c_str(), &facts) != 0 || (facts.st_mode & ALLPERMS) == *mode_) return {};
  if (::chmod(path_.c_str(), *mode_) == 0) return {};
  return fail(Code::Io, fmt::format("cannot set the mode of {}: {}", path_, os::last_file_error().message));
}

void FollowedFile::stop() {
  std::unique_lock lock(mutex_);
  const auto settled = [this] { return !config_->in_canary() && config_->version() == version_; };
  // The report is repeated, because the version can change between the two calls.
  constexpr Duration kPoll = milliseconds(100);
  for (const Instant end = library::boot_now() + hooks_.limit(); !settled() && library::boot_now() < end;) {
    if (config_->in_canary()) config_->report_failure(config_->version(), "the follower was stopped");
    applied_.wait_for(lock, kPoll);
  }
  config_.reset();
  // Only after the end of the follower, because the failure of the check would fail a push.
  hooks_.stop_checks();
}

}  // namespace

int config_follow(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  constexpr std::string_view kTask = "follow the configuration";
  if (auto keys = configuration::Keys::of(arguments.text("NAME")); !keys) {
    return fail_with(command, kTask, keys.error());
  }
  const Result<std::optional<mode_t>> mode = followed_file_mode(arguments);
  if (!mode) return fail_with(command, kTask, mode.error());
  SignalQueue signals;
  const auto file = std::make_shared<FollowedFile>(command, arguments, *mode);
  const Session session(client, arguments.duration("--ttl", seconds(10)));
  const Result<> started =
      file->start(file, session, {.program = arguments.text("--id"), .observe = arguments.has("--observe")});
  if (!started) return fail_with(command, kTask, started.error());
  std::string told;
  int exit_code = kDone;
  for (int signal = 0; !asks_to_end(signal);) {
    const Result<> ready = file->ready();
    if (!ready && ready.error().code != Code::Timeout) {
      exit_code = fail_with(command, kTask, ready.error());
      break;
    }
    signal = signals.wait(kFollowTick);
    if (signal == SIGTSTP) SignalQueue::stop_job();
    if (signal != 0) continue;
    file->repair();
    const Result<> now = file->ready();
    if (!now && now.error().code == Code::Timeout && now.error().message != told) {
      told = now.error().message;
      print_error(fmt::format("witan: {}; waiting (endpoints: {})", told, command.connection.endpoints));
    }
  }
  file->stop();
  return exit_code;
}

}  // namespace witan::cli
