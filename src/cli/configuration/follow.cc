// `witan config follow`.
#include <sys/stat.h>
#include <unistd.h>

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cli/actions.h"
#include "cli/configuration/commands.h"
#include "cli/job.h"
#include "cli/key_text.h"
#include "cli/signal_queue.h"
#include "cli/terminal.h"
#include "configuration/format.h"
#include "library/boot_clock.h"
#include "library/configuration/replace_file.h"
#include "os/input_file.h"

namespace witan::cli {
namespace {

constexpr Duration kFollowTick = seconds(1);  // between two comparisons of the file with its version

// The hidden file beside `path` that exists from before a change of `path` until the reload has succeeded.
std::string reload_mark_of(std::string path) { return path.insert(path.rfind('/') + 1, ".") + ".witan-reload"; }

// The file and the commands of one follower. The threads of the library share this object with the main thread.
class FollowedFile {
 public:
  FollowedFile(const ClientCommand& command, const Arguments& arguments)
      : name_(arguments.text("NAME")), path_(arguments.text("FILE")), check_(arguments.text("--check")),
        reload_(arguments.text("--reload")), limit_(arguments.duration("--limit", seconds(10))), json_(command.json) {}

  // Starts to follow. `self` must point to this object.
  void start(const std::shared_ptr<FollowedFile>& self, const Session& session, std::string id);
  // Writes the file again if someone has changed it, or if the last write has failed.
  void repair();
  // Leaves a canary, because no follower would take the version on trial out of the file later.
  void stop();
  Result<> ready() const { return config_->wait_ready(Duration::zero()); }

 private:
  Result<> run(const std::string& line, std::string input, std::vector<std::string> variables) const;
  Result<std::string> check(std::string_view bytes) const;
  void on_change(std::shared_ptr<const std::string> bytes, int64_t version);
  bool differs() const;
  void apply();

  const std::string name_;
  const std::string path_;
  const std::string check_;
  const std::string reload_;
  const Duration limit_;
  const bool json_;

  std::mutex mutex_;  // guards the fields below, and is held during a reload. Only the main thread changes config_
  std::condition_variable applied_;
  std::optional<Config<std::string>> config_;
  std::shared_ptr<const std::string> bytes_;
  int64_t version_ = 0;
  std::string failure_;  // of version_
};

void FollowedFile::start(const std::shared_ptr<FollowedFile>& self, const Session& session, std::string id) {
  const std::lock_guard lock(mutex_);
  // The check is killed before the library gives up on it.
  ConfigOptions options{.program = std::move(id), .parse_timeout = limit_ + seconds(5)};
  config_.emplace(
      session, name_, [self](std::string_view bytes) { return self->check(bytes); }, std::move(options),
      [self](std::shared_ptr<const std::string> bytes, int64_t version) {
        self->on_change(std::move(bytes), version);
      });
}

Result<> FollowedFile::run(const std::string& line, std::string input, std::vector<std::string> variables) const {
  variables.push_back("WITAN_CONFIG_NAME=" + name_);
  variables.push_back("WITAN_CONFIG_FILE=" + path_);
  const Instant end = library::boot_now() + limit_;
  // A check may print its whole input in a longer form.
  JobResult result = TRY(run_job({.words = {"/bin/sh", "-c", line},
                                  .variables = std::move(variables),
                                  .input = std::move(input),
                                  .max_output = 16 * configuration::kMaxVersionBytes,
                                  .remaining = [end] { return end - library::boot_now(); }}));
  if (result.stopped)
    return fail(Code::Timeout, fmt::format("no end within {} (--limit)", wire::duration_text(limit_)));
  if (result.exit_code == 0) return {};
  if (result.errors.empty()) result.errors = result.output.substr(0, configuration::kMaxReasonBytes);
  return fail(Code::Invalid, result.failure());
}

Result<std::string> FollowedFile::check(std::string_view bytes) const {
  const Result<> checked = check_.empty() ? Result<>() : run(check_, std::string(bytes), {});
  if (checked) return std::string(bytes);
  print_error("witan: the check has rejected a version: " + checked.error().message);
  return fail(Code::Invalid, "check: " + checked.error().message);
}

void FollowedFile::on_change(std::shared_ptr<const std::string> bytes, int64_t version) {
  const std::lock_guard lock(mutex_);
  if (!config_) return;
  bytes_ = std::move(bytes);
  version_ = version;
  failure_.clear();
  apply();
  applied_.notify_all();
}

void FollowedFile::repair() {
  const std::unique_lock lock(mutex_, std::try_to_lock);
  if (lock.owns_lock() && bytes_ != nullptr && differs()) apply();
}

bool FollowedFile::differs() const {
  if (!library::check_replaceable(path_)) return true;  // the read of a pipe would block
  const Result<std::string> content = os::read_whole_file(path_, configuration::kMaxVersionBytes >> 20);
  return !content || *content != *bytes_;
}

void FollowedFile::apply() {
  const bool changes = differs();
  // The mark is on disk, so that the next follower makes up for a reload that has failed or was interrupted.
  const std::string mark = reload_mark_of(path_);
  Result<> done = changes && !reload_.empty() ? library::replace_file(mark, "", DEFFILEMODE) : Result<>();
  if (done && changes) done = library::replace_file(path_, *bytes_, DEFFILEMODE);
  if (done && !reload_.empty() && ::access(mark.c_str(), F_OK) == 0) {
    done = run(reload_, "", {fmt::format("WITAN_CONFIG_VERSION={}", version_)});
    if (!done) done.error().message.insert(0, "reload: ");
  }
  if (!done) {
    if (std::exchange(failure_, done.error().message) == done.error().message) return;
    print_error(fmt::format("witan: version {} has failed: {}", version_, failure_));
    return config_->report_failure(version_, failure_);
  }
  ::unlink(mark.c_str());
  if (!std::exchange(failure_, "").empty()) config_->clear_failure();
  print_now(json_ ? fmt::format("{{{},\"version\":{},\"changed\":{}}}\n", json_field("file", path_), version_, changes)
                  : fmt::format("{} has version {}\n", one_line_of(path_), version_));
}

void FollowedFile::stop() {
  std::unique_lock lock(mutex_);
  const auto settled = [this] { return !config_->in_canary() && config_->version() == version_; };
  // The report is repeated, because the version can change between the two calls.
  constexpr Duration kPoll = milliseconds(100);
  for (const Instant end = library::boot_now() + limit_; !settled() && library::boot_now() < end;) {
    if (config_->in_canary()) config_->report_failure(config_->version(), "the follower was stopped");
    applied_.wait_for(lock, kPoll);
  }
  config_.reset();
}

}  // namespace

int config_follow(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  constexpr std::string_view kTask = "follow the configuration";
  if (auto keys = configuration::Keys::of(arguments.text("NAME")); !keys)
    return fail_with(command, kTask, keys.error());
  if (auto usable = library::check_replaceable(arguments.text("FILE")); !usable) {
    return fail_with(command, kTask, usable.error());
  }
  SignalQueue signals;
  const auto file = std::make_shared<FollowedFile>(command, arguments);
  file->start(file, Session(client, arguments.duration("--ttl", seconds(10))), arguments.text("--id"));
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
    if (const Result<> now = file->ready(); !now && std::exchange(told, now.error().message) != now.error().message) {
      print_error(fmt::format("witan: {}; waiting (endpoints: {})", told, command.connection.endpoints));
    }
  }
  file->stop();
  return exit_code;
}

}  // namespace witan::cli
