// `witan undo`: restores the keys of a prefix with new writes, so that watchers see the undo and a second undo can
// revert it.
//
// The command passes over the keys twice, a page at a time, because a prefix can be larger than any request. The first
// pass prints the plan, and the second pass writes. A member plans each page (services/undo/planner.h), because the
// member has the history and checks the caller's rights. With --from, the command reads the old keys and sends them
// with each page.
//
// The first pass also judges the whole undo (services/undo/forecast.h), so an undo that cannot fit writes nothing.
//
// Both passes name the revision at which the command began. A key that has changed since that revision is left out,
// because the user has not seen its change in the plan. Pages are separate writes, so an interrupted undo is repeated.
#include <fmt/format.h>
#include <unistd.h>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "client/connection/error_kind.h"
#include "foundation/os/disk.h"
#include "foundation/os/files/part_file.h"
#include "foundation/os/memory.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/cluster/backup_file.h"
#include "program/cli/key_text.h"
#include "program/cli/recovery/archive_reading.h"
#include "program/cli/recovery/backup_source.h"
#include "program/cli/recovery/moment.h"
#include "program/cli/recovery/undo_hint.h"
#include "program/cli/terminal.h"
#include "services/undo/ancestry.h"
#include "services/undo/changes.h"
#include "services/undo/forecast.h"
#include "services/undo/page_order.h"
#include "services/undo/planner.h"

namespace witan::cli {

namespace {

// Counts and prints the steps of one pass over the keys.
class UndoTally {
 public:
  enum class Listed : uint8_t { Some, All, Json };

  explicit UndoTally(Listed listed) : listed_(listed) {}

  void add(const undo::Step& step, bool is_shown) {
    constexpr size_t kSomeLines = 20;
    const size_t count = ++counts_.at(static_cast<size_t>(step.effect));
    if (!is_shown) return;
    // Each effect has its own limit of lines, so that many changed keys do not hide one deletion.
    const std::string_view name = undo::name_of(step.effect);
    if (listed_ == Listed::Json) {
      wire::JsonWriter out;
      out.open('{').field(undo::writes(step.effect) ? "action" : "left_out", name).raw(json_field("key", step.key));
      lines_ += out.close('}').take() + '\n';
    } else if (listed_ == Listed::All || count <= kSomeLines + 1) {
      const std::string key =
          listed_ == Listed::All || count <= kSomeLines ? one_line_of(step.key) : "… (--all lists every key)";
      lines_ +=
          undo::writes(step.effect) ? fmt::format("{}\t{}\n", name, key) : fmt::format("leave\t{}\t{}\n", key, name);
    }
  }

  void add(const undo::ParentNote& note, bool is_shown) {
    if (note.kind == undo::ParentNote::Kind::AclDenied) has_denied_parent_ = true;
    if (!is_shown) return;
    if (listed_ == Listed::Json) {
      wire::JsonWriter out;
      out.open('{').field("parent", undo::name_of(note.kind)).raw(json_field("key", note.path));
      lines_ += out.close('}').take() + '\n';
    } else {
      lines_ += fmt::format("parent\t{}\t{}\n", one_line_of(note.path), undo::reason_of(note.kind));
    }
  }

  void print_lines(Progress& progress) {
    if (lines_.empty()) return;
    if (::isatty(STDOUT_FILENO) == 1) progress.clear();
    print_now(std::exchange(lines_, {}));
  }

  size_t count(undo::Effect effect) const { return counts_.at(static_cast<size_t>(effect)); }
  size_t writes() const {
    return count(undo::Effect::Create) + count(undo::Effect::Change) + count(undo::Effect::Delete);
  }
  // Leases, locks and the like are left out by design, but these keys were meant to change.
  bool is_incomplete() const {
    return has_denied_parent_ ||
           count(undo::Effect::Newer) + count(undo::Effect::UnknownAcl) + count(undo::Effect::Denied) > 0;
  }

  std::string text(std::string_view head) const {
    std::string out =
        fmt::format("{}: {} created, {} changed, {} deleted\n", head, counted(count(undo::Effect::Create), "key"),
                    count(undo::Effect::Change), count(undo::Effect::Delete));
    for (size_t i = 0; i < undo::kEffects; ++i) {
      const auto effect = static_cast<undo::Effect>(i);
      if (undo::writes(effect) || count(effect) == 0) continue;
      out += fmt::format("  {} left out: {}\n", counted(count(effect), "key"), undo::reason_of(effect));
    }
    return out;
  }

  std::string json(const undo::UndoRequest& request, bool is_foreign, std::string_view refusal = {}) const {
    wire::JsonObject out;
    out.field("applied", request.applies).field("to", request.to.value).field("before", request.seen.value);
    for (size_t i = 0; i < undo::kEffects; ++i) out.field(undo::name_of(static_cast<undo::Effect>(i)), counts_.at(i));
    if (is_foreign) out.field("other_cluster", true);
    if (!refusal.empty()) out.field("refused", refusal);
    return out.line();
  }

 private:
  const Listed listed_;
  std::array<size_t, undo::kEffects> counts_{};
  bool has_denied_parent_ = false;
  std::string lines_;
};

// The passes of one command. Keeps only the records of deleted recipes in memory, and the state of a backup.
class UndoRun {
 public:
  UndoRun(const Client& client, const Arguments& arguments) : client_(client), arguments_(arguments) {}

  // Converts the moment to a revision once, so that an age means the same in all pages. Returns a description of the
  // target.
  Result<std::string> prepare(const undo::Moment& moment) {
    const bool has_backup = arguments_.has("--from");
    const undo::Location target = has_backup ? TRY(open_backup(moment)) : TRY(locate_in_cluster(client_, moment));
    // The first revision has no keys, so a mistyped time would delete the whole prefix. That revision has no time, and
    // is 1 unless the bootstrap has raised it. Imported revisions have no time either.
    const bool is_first =
        target.time_ms == 0 && (target.revision.value <= 2 || target.revision >= store::kFirstClockRevision);
    if (is_first && (moment.time_ms || moment.ago_ms)) {
      return fail(Code::OutOfRange, "this moment is before the first write; `witan history` lists the times");
    }
    if (target.stamp_lead_ms != 0) return undo::ambiguous_time(target.stamp_lead_ms);
    request_.prefix = arguments_.text("PREFIX");
    if (arguments_.has("--single")) request_.keys = {request_.prefix};
    request_.to = target.revision;
    const undo::Location cluster = has_backup ? TRY(locate_in_cluster(client_, {})) : target;
    request_.seen = cluster.current;
    request_.memory_before = cluster.memory;
    if (has_backup) is_foreign_ = TRY(has_other_origin(cluster));
    const std::string time = target.time_ms == 0 ? "" : fmt::format(" ({})", wire::exact_time_text({target.time_ms}));
    return fmt::format("revision {}{}{}", target.revision, time, has_backup ? " of the backup" : "");
  }

  Result<> preview(UndoTally& tally) {
    progress_.show("comparing the keys");
    undo::UndoRequest request = request_;
    request.forecast.emplace();
    Result<> done = undo::send_in_key_order(request, sender(tally));
    forecast_ = std::move(request.forecast).value_or(undo::Forecast());
    last_page_ = request.cursor.key;
    progress_.clear();
    expected_ = tally.writes();
    return done;
  }

  // Follows preview(). Prints what the user should know before the question.
  Result<> judge() const {
    TRY(check_named_cluster());
    TRY(undo::judge(forecast_));
    if (!forecast_.drops_history) return {};
    if (has_recipes_)
      return fail(
          Code::Exhausted,
          "memory is short, so the undo would drop the history that it reads: raise --memory-quota or --history-bytes");
    print_error("witan: warning: memory is short, so the undo begins with a backup, which needs the role root");
    return {};
  }

  // Takes that backup before the first write, because a failure would otherwise stop the undo half way.
  Result<> secure_source() { return forecast_.drops_history ? rescue_history() : Result<>(); }

  Result<> apply(UndoTally& tally) {
    request_.applies = true;
    // If the forecast has shown that a long undo fits, then its last page may be divided, too.
    const std::string undivided = !last_page_.empty() ? last_page_ + '\0' : last_page_;
    Result<> done = undo::send_within_quotas(request_, undivided, sender(tally));
    if (done) done = run_turns(tally);
    if (done && !rescue_file_.empty()) (void)os::Disk().remove(rescue_file_);
    progress_.clear();
    return done;
  }

  const undo::UndoRequest& request() const { return request_; }
  // True if the backup is known to be neither of this cluster nor of an ancestor.
  bool is_foreign() const { return is_foreign_; }
  // The backup that apply() has taken; empty if there is none.
  const std::string& rescue_file() const { return rescue_file_; }

 private:
  Result<undo::Location> open_backup(const undo::Moment& moment) {
    const BackupSource source = TRY(BackupSource::open(BackupFlags::of(arguments_), progress_));
    BackupState state = TRY(source.restore(moment));
    backup_ = std::move(state.store);
    backup_cluster_ = state.cluster;
    return state.location;
  }

  Result<bool> has_other_origin(const undo::Location& newest) const {
    const std::string status =
        TRY(call_member(client_, "/etcdserverpb.Maintenance/Status", "", client::Api::Effect::Reads));
    const uint64_t id = TRY(parse_response<etcdserverpb::StatusResponse>(status)).header().cluster_id();
    undo::ClusterFacts cluster{.id = id, .newest = newest};
    // `newest.revision` is the oldest revision of the history.
    if (const store::Revision end = backup_->revision(); newest.revision <= end && end <= newest.current)
      cluster.time_of_end_ms = TRY(locate_in_cluster(client_, {.revision = end})).time_ms;
    return undo::is_foreign(store::Past(*backup_), backup_cluster_, cluster);
  }

  // An archive names no cluster, but its history. A file of etcdctl names neither, so its digest takes that place.
  Result<> check_named_cluster() const {
    if (!is_foreign_) return {};
    uint64_t id = backup_cluster_ != 0 ? backup_cluster_ : backup_->backups().history;
    if (id == 0) id = backup_->digest().low;
    const std::string name = fmt::format("{:x}", id);
    if (arguments_.text("--from-cluster") == name) return {};
    return fail(Code::Invalid, fmt::format("the backup belongs to another cluster: check --from and the context. To "
                                           "copy the keys of that cluster into this one, add --from-cluster {}",
                                           name));
  }

  // Saves the history in a backup before the leader compacts it, and continues from that backup. The backup is a file,
  // so that an interrupted undo can be repeated.
  Result<> rescue_history() {
    // The right to take a backup is not enough, so an empty page tests the right to undo from one.
    const undo::UndoRequest probe{
        .prefix = {}, .to = {}, .seen = request_.seen, .backup = undo::BackupPage(), .keys = {""}};
    const Result<undo::UndoPage> allowed = call_history<undo::UndoPage>(client_, "Undo", probe);
    const Result<> saved = allowed ? save_history() : allowed.error();
    if (saved) return {};
    return fail(Code::Refused, fmt::format("{} (an automatic backup has failed: {})", undo::short_of_memory().message,
                                           saved.error().message));
  }

  Result<> save_history() {
    const std::string path = fmt::format("witan-undo-{}-{}.db", request_.to, request_.seen);
    const auto part = TRY(os::PartFile::create(path));
    const Download download = TRY(download_snapshot(client_, part->file(), progress_));
    // A state needs several times the bytes of its file, and this machine may also run a member.
    constexpr uint64_t kMemoryPerByte = 16;
    if (download.bytes > os::usable_memory() / kMemoryPerByte)
      return fail(Code::Exhausted, "this machine has little memory");
    std::unique_ptr<store::Store> state = TRY(read_backup(path, part->file(), &progress_)).store;
    TRY(undo::check_in_history(store::Past(*state), request_.to));
    TRY(part->publish());
    backup_ = std::move(state);
    rescue_file_ = path;
    progress_.clear();
    print_error(
        fmt::format("witan: memory is short, so the history is kept in {0} until the undo is complete; after an "
                    "interruption, add --from {0}",
                    path));
    return {};
  }

  // Sends one page. The writes of an undo need memory, and could cause a compaction of the history that the undo reads.
  // The member then rejects the page, and the page is sent again from a backup.
  Result<undo::UndoPage> call_undo(undo::UndoRequest request) {
    if (backup_ != nullptr) request.backup = undo::read_backup_page(store::Past(*backup_), request);
    Result<undo::UndoPage> page = call_history<undo::UndoPage>(client_, "Undo", request);
    // An undo from a backup restores no recipes. So a plan with recipes fails here, and does not continue without them.
    if (page || page.error() != undo::short_of_memory() || backup_ != nullptr || has_recipes_) return page;
    TRY(rescue_history());
    return call_undo(std::move(request));
  }

  undo::SendPage sender(UndoTally& tally) {
    return [this, &tally](const undo::UndoRequest& request) {
      Result<undo::UndoPage> page = call_undo(request);
      if (page) record(*page, tally);
      return page;
    };
  }

  // Counts and prints a page, and keeps its deferred steps for run_turns().
  void record(const undo::UndoPage& page, UndoTally& tally) {
    for (const undo::ParentNote& note : page.parents) {
      const bool is_new = noted_parents_.insert(note).second;
      tally.add(note, is_new);
    }
    for (const undo::Step& step : page.steps) {
      if (step.turn.value != 0) has_recipes_ = true;
      if (request_.applies && step.turn.value != 0) {
        turns_[{step.turn, step.as_of}].push_back(step.key);
      } else {
        // The preview has listed the keys, so the second pass lists only keys with a newer change.
        tally.add(step, !request_.applies || step.effect == undo::Effect::Newer);
      }
    }
    tally.print_lines(progress_);
    if (request_.applies) progress_.show("writing the keys", tally.writes(), expected_);
  }

  // Writes the deferred keys of recipes after all other keys, in the order of their turns (see undo::Step::turn).
  Result<> run_turns(UndoTally& tally) {
    for (auto& [turn, keys] : std::exchange(turns_, {})) {
      undo::UndoRequest request = request_;
      request.to = turn.second;
      request.keys = std::move(keys);
      request.are_deferred = true;
      TRY(undo::send_in_key_order(request, sender(tally)));
    }
    return {};
  }

  const Client& client_;
  const Arguments& arguments_;
  Progress progress_;
  std::unique_ptr<store::Store> backup_;
  uint64_t backup_cluster_ = 0;  // as in BackupState
  undo::UndoRequest request_;
  undo::Forecast forecast_;
  size_t expected_ = 0;       // the writes in the preview
  std::string last_page_;     // the cursor of the last page in the preview
  bool has_recipes_ = false;  // the plan restores a deleted recipe
  bool is_foreign_ = false;
  std::string rescue_file_;
  std::set<undo::ParentNote> noted_parents_;
  std::map<std::pair<store::Revision, store::Revision>, std::vector<std::string>> turns_;
};

int fail_undo(const ClientCommand& command, const Arguments& arguments, const Error& error) {
  fail_with_storage(command, "undo", error);
  switch (client::error_kind(error)) {
    case client::ErrorKind::PrefixMemoryFull:
      print_error("For an undo, raise the limit: a compaction also removes the state that you want back.");
      break;
    case client::ErrorKind::Compacted:
      if (!arguments.has("--from")) print_error("--from names a backup or an archive with older data.");
      break;
    case client::ErrorKind::PermissionDenied:
      if (arguments.has("--from")) print_error("--from needs the role root.");
      break;
    default: break;
  }
  return kError;
}

int refuse_undo(const ClientCommand& command, const Arguments& arguments, const Error& error) {
  fail_undo(command, arguments, error);
  print_error("Nothing was changed, because the undo could not be completed.");
  return kError;
}

int apply_undo(const ClientCommand& command, const Arguments& arguments, UndoRun& run, UndoTally& tally) {
  const undo::UndoRequest& request = run.request();
  if (const Result<> secured = run.secure_source(); !secured) return refuse_undo(command, arguments, secured.error());
  if (const Result<> applied = run.apply(tally); !applied) {
    fail_undo(command, arguments, applied.error());
    print_error(fmt::format(
        "The undo has stopped after {}. Repeat the command with --to {}{} to complete it. It began at revision {}.",
        counted(tally.writes(), "key"), request.to, run.rescue_file().empty() ? "" : " --from " + run.rescue_file(),
        request.seen));
    return kError;
  }
  const std::string way_back =
      line_of(UndoHint{request.prefix, !request.keys.empty(), request.seen.value}, command.connection);
  const int printed = print_now(command.json ? tally.json(request, run.is_foreign()) : tally.text("done") + way_back);
  return tally.is_incomplete() ? kUnreadable : printed;
}

int run_undo(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  // An unset variable in a script must not take back all keys.
  if (arguments.text("PREFIX").empty() && !arguments.has("--everything"))
    return fail_usage("the empty prefix needs --everything");
  const Result<undo::Moment> moment =
      arguments.has("--to") ? parse_moment("--to", arguments.text("--to")) : undo::Moment();
  if (!moment) return fail_usage(moment.error().message);
  if (!arguments.text("PREFIX").empty() && arguments.has("--everything"))
    print_error("witan: warning: --everything has no effect with a PREFIX that is not empty");
  UndoRun run(client, arguments);
  const Result<std::string> target = run.prepare(*moment);
  if (!target) return fail_undo(command, arguments, target.error());

  UndoTally::Listed listed = arguments.has("--all") ? UndoTally::Listed::All : UndoTally::Listed::Some;
  if (command.json) listed = UndoTally::Listed::Json;
  UndoTally preview(listed);
  if (const Result<> seen = run.preview(preview); !seen) return fail_undo(command, arguments, seen.error());
  if (!command.json) print_now(preview.text("plan for " + *target));
  if (const Result<> fits = run.judge(); !fits) {
    if (command.json) print_now(preview.json(run.request(), run.is_foreign(), fits.error().message));
    refuse_undo(command, arguments, fits.error());
    return fits.error().code == Code::Refused ? kUnreadable : kError;
  }
  // The revision for the way back would be lost, too.
  if (std::ferror(stdout) != 0) return refuse_undo(command, arguments, {Code::Io, "the plan could not be printed"});

  if (preview.writes() == 0 || arguments.has("--dry-run")) {
    const std::string text = preview.writes() == 0 ? "nothing to change\n" : "nothing was changed\n";
    const int printed = print_now(command.json ? preview.json(run.request(), run.is_foreign()) : text);
    return preview.is_incomplete() ? kUnreadable : printed;
  }
  // A script cannot answer a question, and must not take the plan for the undo.
  const bool may_ask = !command.json && ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;
  if (!arguments.has("--yes") && !may_ask) {
    constexpr std::string_view kUnconfirmed = "nothing was changed: add --yes, or --dry-run for the plan alone";
    if (command.json) print_now(preview.json(run.request(), run.is_foreign(), kUnconfirmed));
    print_error(fmt::format("witan: {}", kUnconfirmed));
    return kError;
  }
  if (!command.json && preview.writes() > 1) {
    print_now(
        fmt::format("a large undo is not atomic: after an interruption, repeat it with --to {}\n", run.request().to));
  }
  if (const Result<> agreed = arguments.has("--yes") ? Result<>() : confirm(); !agreed)
    return fail_without_advice("undo", agreed.error());
  UndoTally applied(listed);
  return apply_undo(command, arguments, run, applied);
}

constexpr std::string_view kUndoHelp = R"(Examples:
  witan undo /app/ --to 10m
      shows how the keys below /app/ differ from ten minutes ago, and on a terminal asks whether to put them back
  witan undo /app/ --to 41 --yes
      puts them back as they were at revision 41, without a question; keys that were created since then are deleted
  witan undo /app/ --from backup.db
      takes the keys from a backup or an archive, for a mistake that is older than the history

An undo makes new writes, with ACLs and flags. It leaves out what leases, locks, running recipes and the members own,
and it never rolls a counter back. Without a terminal, it needs --yes or --dry-run.
An undo whose result would exceed a quota changes nothing, and its plan has the exit code 1.
The exit code is 3 if a key was left out because it has a newer change, an unknown ACL, or needs more rights.
)";

}  // namespace

CommandFamily undo_command() {
  using Kind = Parameter::Kind;
  constexpr std::string_view kSummary = "Put the keys with a prefix back as they were.";
  const std::vector<Parameter> parameters = {
      {.name = "PREFIX", .kind = Kind::Text, .help = "the beginning of the keys", .required = true},
      {"--to", Kind::Name, "the moment whose keys return (default with --from: the newest one)", kMomentHelp},
      {"--from", Kind::Name, kFromFlagHelp, "BACKUP"},
      {"--key-file", Kind::Name, kKeyFileHelp, "FILE"},
      {"--history", Kind::Name, kHistoryFlagHelp, "ID"},
      {"--from-cluster", Kind::Name, "accept a backup of this other cluster; the refusal prints the id", "ID"},
      {"--single", Kind::Switch, "only the key that equals PREFIX"},
      {"--everything", Kind::Switch, "accept the empty PREFIX, which all keys have"},
      {"--all", Kind::Switch, "list all keys, and not only 20 of each kind"},
      {"--dry-run", Kind::Switch, "only print the plan"},
      {"--yes", Kind::Switch, "do not ask for confirmation"}};
  return {"undo",
          kSummary,
          {{"",
            kSummary,
            kUndoHelp,
            parameters,
            Subcommand::Program::None,
            run_undo,
            {{"3", "a key could not be put back"}},
            {{"--to --from", Subcommand::Rule::AtLeastOne, "",
              "undo needs --to or --from; `witan history` lists the revisions"},
             {"--key-file --history --from-cluster", Subcommand::Rule::IdleWithout, "--from"},
             {"--yes", Subcommand::Rule::IdleWith, "--dry-run"},
             {"--all", Subcommand::Rule::IdleWith, "--json"}}}}};
}

}  // namespace witan::cli
