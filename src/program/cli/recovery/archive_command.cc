// `witan archive`.
#include <fmt/format.h>
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "foundation/base/printable.h"
#include "foundation/os/boot_time.h"
#include "foundation/os/loop.h"
#include "foundation/os/machine.h"
#include "foundation/proto/etcd/archive.pb.h"
#include "foundation/wire/json_object.h"
#include "program/archive/archiver.h"
#include "program/archive/full_backup.h"
#include "program/archive/retention.h"
#include "program/cli/actions.h"
#include "program/cli/cluster/backup_file.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/recovery/archive_reading.h"
#include "program/cli/recovery/archiver_report.h"
#include "program/cli/recovery/backup_place.h"
#include "program/cli/recovery/moment.h"
#include "program/cli/terminal.h"
#include "program/cli/until_signal.h"

namespace witan::cli {

namespace {

// Downloads have a connection of their own, so that they do not delay the entries. The entries have one, too: on a
// narrow link a page takes longer than any timeout, and the renewal of the report's lease would wait behind that page.
class ArchivedCluster final : public archive::Cluster {
 public:
  ArchivedCluster(const Client& client, const Connection& connection)
      : client_(client), connection_(connection), reader_(connect(connection)) {
    extend_timeouts_while_receiving(reader_);
  }

  Result<std::string> read(uint64_t first, uint64_t last) override {
    witanpb::LogRange range;
    range.set_first(first);
    range.set_last(last);
    Result<std::string> page =
        call_member(reader_, "/witan.Archive/Read", range.SerializeAsString(), client::Api::Effect::Reads);
    if (!page) return explain_missing_service(page.error());
    return page;
  }

  Result<> note(const store::BackupNote& note) override { return note_backup(client_, note); }

  Result<std::unique_ptr<store::Store>> download() override {
    BackupStream stream;
    const auto take = [&](std::string_view bytes, uint64_t /*remaining*/) -> Result<> {
      if (is_stopping_) return fail(Code::Unavailable, "the archiver is stopping");
      return stream.feed(bytes);
    };
    TRY(download_snapshot(connect(connection_), take));
    return stream.finish();
  }

  void stop_download() { is_stopping_ = true; }

 private:
  const Client& client_;
  const Connection& connection_;
  const Client reader_;
  std::atomic<bool> is_stopping_ = false;
};

// Calls an Archiver at its interval, and runs the full backups and the retention on a second thread. These two
// take turns, because each needs the memory of a state.
class ArchiveRun {
 public:
  ArchiveRun(const Client& client, const ClientCommand& command, const Arguments& arguments,
             const archive::Folder& folder)
      : client_(client), command_(command), arguments_(arguments), folder_(folder),
        cluster_(client, command.connection),
        archiver_(folder, cluster_,
                  {.full_every = arguments.duration("--full-every", archive::Archiver::Options().full_every),
                   .seed = os::random_seed(),
                   .report = std::bind_front(&ArchiveRun::report, this)}),
        retention_(arguments.duration("--keep", std::chrono::days(3))) {}

  // When `end` is ready, copies the entries once more, and fails if that copy fails.
  Result<> run(const std::future<void>& end) {
    TRY(archiver_.check_keys());
    if (!arguments_.has("--once")) status_report_.emplace(client_, folder_.path);
    Result<> result = follow_until(end);
    cluster_.stop_download();
    if (full_.valid()) full_.wait();
    if (deletion_.valid()) deletion_.wait();
    if (!result) return result;
    TRY(archiver_.check_files());
    if (!archiver_.is_complete()) return fail(Code::Io, "the full backup is not complete yet: run the command again");
    report("end", "the archive ends at " + text_of(archiver_.end()));
    return {};
  }

 private:
  Result<> follow_until(const std::future<void>& end) {
    const bool is_once = arguments_.has("--once");
    // Each upload costs money, and members keep their log for 15 s (core B1).
    const bool is_bucket = is_bucket_url(folder_.path);
    const Duration usual_interval = seconds(is_bucket ? 10 : 1);
    const Duration interval = arguments_.duration("--interval", usual_interval);
    for (bool is_last = false;;) {
      const Instant begun = os::boot_now();
      const Result<> collected = collect_full();
      const Result<> followed = follow();
      Result<> result = followed ? collected : followed;
      // Only the first errors can show a wrong argument. Later, the archiver outlasts every outage.
      const bool is_mistake = !result && archiver_.history() == 0 &&
                              (result.error().code == Code::Refused || result.error().code == Code::Invalid) &&
                              !starts_despite(client_, result.error());
      const bool has_lost_lock = !result && is_bucket && result.error().code == Code::Exists;
      if (!result && (is_once || is_mistake || has_lost_lock)) return result;
      if (is_last && !followed && !archiver_.is_current())
        return fail(followed.error().code, "the archive may lack the last changes: " + followed.error().message);
      show_trouble(result);
      if (status_report_) status_report_->end_round(!result || archiver_.has_failed_full(), interval);
      if (is_last || (is_once && !full_.valid() && !archiver_.wants_full())) return {};
      if (followed && !is_busy() && archiver_.wants_full()) start_full();
      const Duration pause = (archiver_.is_complete() && !is_once) || !followed
                                 ? interval
                                 : std::min<Duration>(interval, usual_interval / 4);
      is_last = end.wait_for(pause - (os::boot_now() - begun)) == std::future_status::ready;
    }
  }

  // Copies the new entries, and starts the retention. An outage of the cluster deletes nothing, because no newer files
  // take the place of the old ones.
  Result<> follow() {
    Result<> followed = archiver_.follow();
    const bool has_disk_error = !followed && followed.error().code == Code::Io;
    if (archiver_.history() == 0 || (!followed && !has_disk_error) || is_busy()) return followed;
    const std::optional<WallTime> oldest = TRY(due_for_deletion(has_disk_error || full_lacks_space_));
    if (!oldest) return followed;
    deletion_ = std::async(std::launch::async, &ArchiveRun::delete_old_files, this, archiver_.history(), *oldest);
    if (followed) return {};
    deletion_.wait();
    return archiver_.follow();
  }

  Result<std::optional<WallTime>> due_for_deletion(bool needs_space) {
    if (retained_history_ != archiver_.history()) {
      archive::Files files = TRY(archive::list_histories(folder_))[archiver_.history()];
      // The files of this run would hide the downtime.
      std::erase_if(files, [this](const archive::FileName& file) {
        return file.kind != archive::FileName::Kind::Full && file.end.index > archiver_.first_index();
      });
      retention_.reset(files, os::boot_now(), std::min(os::Loop("clock").wall(), archiver_.cluster_clock()));
      retained_history_ = archiver_.history();
    }
    return retention_.take_due(os::boot_now(), needs_space);
  }

  void delete_old_files(uint64_t history, WallTime oldest) const {
    const Result<size_t> deleted = archive::delete_before(folder_, history, oldest);
    if (!deleted) print_error("witan: the old files stay: " + deleted.error().message);
    if (deleted && *deleted > 0)
      report("retention", fmt::format("deleted {} beyond --keep", counted(*deleted, "file")));
  }

  bool is_busy() const {
    return full_.valid() || (deletion_.valid() && deletion_.wait_for(seconds(0)) != std::future_status::ready);
  }

  void start_full() {
    full_ = std::async(std::launch::async, [this, history = archiver_.history()] {
      return archive::take_full(folder_, cluster_, history);
    });
  }

  Result<> collect_full() {
    if (!full_.valid() || full_.wait_for(seconds(0)) != std::future_status::ready) return {};
    const Result<archive::FileName> full = full_.get();
    archiver_.on_full(full);
    full_lacks_space_ = !full && full.error().code == Code::Io;
    if (full && full->history == retained_history_) retention_.add(*full, os::boot_now());
    return full ? Result<>() : fail(full.error().code, "the full backup has failed: " + full.error().message);
  }

  // Prints a lasting error once.
  void show_trouble(const Result<>& result) {
    const std::string trouble = result ? "" : result.error().message;
    if (trouble == trouble_) return;
    trouble_ = trouble;
    if (!result) return print_error(fmt::format("witan: the archive falls behind: {}; trying again", trouble));
    if (archiver_.is_complete()) report("current", "the archive has caught up at " + text_of(archiver_.end()));
  }

  void report(std::string_view event, const std::string& text) const {
    print_now(command_.json ? wire::JsonObject().field("event", event).field("text", text).line()
                            : printable(text) + '\n');
  }

  const Client& client_;
  const ClientCommand& command_;
  const Arguments& arguments_;
  const archive::Folder& folder_;
  ArchivedCluster cluster_;
  archive::Archiver archiver_;
  archive::Retention retention_;
  uint64_t retained_history_ = 0;  // retention_ has the full backups of this history
  std::future<Result<archive::FileName>> full_;
  bool full_lacks_space_ = false;  // the disk has refused the last full backup
  std::future<void> deletion_;
  std::string trouble_;
  std::optional<ArchiverReport> status_report_;  // none with --once
};

// Returns the exit code.
Result<int> verify_archive(const archive::Folder& folder, bool is_json) {
  Progress progress;
  wire::JsonWriter json;
  json.open('{').key("histories").open('[');
  std::string text;
  std::vector<std::string> damage;
  const Histories histories = TRY(read_histories(folder));
  for (const auto& [history, files] : histories) {
    archive::Replayer replayer(folder, files, progress.callback());
    TRY(replayer.verify());
    text += describe_windows(history, replayer.windows(), json);
    damage.insert(damage.end(), replayer.damage().begin(), replayer.damage().end());
  }
  progress.clear();
  for (const std::string& fault : damage) text += printable(fault) + '\n';
  text += damage.empty()
              ? "all files are whole, and give the states that the cluster had\n"
              : "take these files from another copy of the archive, or restart the archiver for a new full backup\n";
  const int printed = print_now(is_json ? json.close(']').field("damage", damage).close('}').take() + '\n' : text);
  return damage.empty() ? printed : kUnreadable;
}

// Runs `work`, whose argument becomes ready at the first signal. A store that hangs delays the end by minutes, so with
// a bucket a second signal ends the process.
Result<> run_until_signal(bool is_bucket, const std::function<Result<>(const std::future<void>&)>& work) {
  SignalQueue signals;
  std::promise<void> ending;
  const std::future<void> end = ending.get_future();
  int count = 0;
  const auto on_signal = [&](int /*number*/) {
    ++count;
    if (count == 1) ending.set_value();
    if (!is_bucket) return;
    print_error(count == 1 ? "witan: uploading the last changes; a second signal ends the archiver at once"
                           : "witan: the archive may lack the last changes");
    if (count > 1) std::_Exit(kError);
  };
  return run_with_signals(signals, [&] { return work(end); }, on_signal);
}

Result<int> use_archive(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const auto place = TRY(disk_of(arguments.text("DIRECTORY")));
  env::Disk& disk = *place;
  const archive::Folder folder = TRY(archive_folder(disk, arguments.text("DIRECTORY"), arguments.text("--key-file")));
  if (arguments.has("--verify")) return verify_archive(folder, command.json);
  TRY(disk.make_directory(folder.path));
  auto lock = disk.lock(folder.path);
  if (!lock && lock.error().code == Code::Exists && !is_bucket_url(folder.path))
    return fail(Code::Exists,
                fmt::format("another process uses {}: give each archiver its own directory", folder.path));
  if (!lock) return lock.error();
  TRY(run_until_signal(is_bucket_url(folder.path), [&](const std::future<void>& end) {
    const auto held = std::move(*lock);  // its release may hang, too
    return ArchiveRun(client, command, arguments, folder).run(end);
  }));
  return kDone;
}

int run_archive(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<int> code = use_archive(client, command, arguments);
  return code ? *code
              : fail_with_storage(command, arguments.has("--verify") ? "verify the archive" : "archive", code.error());
}

constexpr std::string_view kArchiveHelp = R"(Examples:
  witan archive /var/backups/witan
      copies all changes of the cluster into the directory, until Ctrl-C; `witan restore` and `witan undo` read it
  witan archive /var/backups/witan --keep 14d --key-file archive.key
      keeps two weeks, and encrypts the files with a key of `witan key archive.key`
  witan archive s3://backups/witan --key-file archive.key
      uploads the files, with the endpoint and the credentials in the variables or files of AWS
  witan archive /var/backups/witan --verify
      replays all files without a cluster; the exit code is 3 if one is damaged or missing

The archiver needs `witan grant NAME --backup` or root, and during a full backup as much memory as a member.
After a signal, the exit code is 0 only if the archive has all changes, so stop the archiver before the cluster.
)";

}  // namespace

CommandFamily archive_command() {
  using Kind = Parameter::Kind;
  constexpr std::string_view kSummary = "Keep a continuous backup in a directory.";
  const std::vector<Parameter> parameters = {
      {.name = "DIRECTORY", .kind = Kind::Name, .help = "the archive; also s3://BUCKET/PREFIX", .required = true},
      {"--keep", Kind::Duration, "how far back a restore must reach (default 3d)", "DURATION", false, 1000},
      {"--full-every", Kind::Duration, "time between full backups (default 6h)", "DURATION", false, 1000},
      {"--interval", Kind::Duration, "time between files with new changes (default 1s, for a bucket 10s)", "DURATION",
       false, 50},
      {"--key-file", Kind::Name, kKeyFileHelp, "FILE"},
      {"--once", Kind::Switch, "end as soon as the archive is up to date"},
      kKeepTrying,
      {"--verify", Kind::Switch, "only check the files"}};
  return {"archive",
          kSummary,
          {{"",
            kSummary,
            kArchiveHelp,
            parameters,
            Subcommand::Program::None,
            run_archive,
            {{"3", "with --verify: a file is damaged or missing"}},
            {{"--keep --full-every --interval --once", Subcommand::Rule::IdleWith, "--verify"},
             {kFlagsOfConnection, Subcommand::Rule::IdleWith, "--verify"}}}}};
}

}  // namespace witan::cli
