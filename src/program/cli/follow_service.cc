#include "program/cli/follow_service.h"

#include <optional>
#include <stop_token>
#include <string>
#include <thread>

#include <fmt/format.h>

#include "client/connection/instance_file.h"
#include "client/library/policy_follower.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/reloaded_file.h"
#include "program/cli/terminal.h"
#include "program/cli/until_signal.h"

namespace witan::cli {
namespace {

constexpr Duration kInstanceFileTick = seconds(1);  // between two comparisons of the file with the view

// Any flag of the guard switches the guard on.
std::optional<registry::GuardRule> guard_rule_of(const Arguments& arguments) {
  const auto first = arguments.texts.lower_bound("--guard");
  if (first == arguments.texts.end() || !first->first.starts_with("--guard")) return {};
  const registry::GuardRule defaults;
  return registry::GuardRule{arguments.number("--guard-share", defaults.share_percent),
                             arguments.duration("--guard-limit", defaults.limit),
                             arguments.duration("--guard-window", defaults.window)};
}

class InstanceFileWriter {
 public:
  InstanceFileWriter(const ClientCommand& command, const Arguments& arguments)
      : name_(arguments.text("NAME")), path_(arguments.text("--follow")), reload_(arguments.text("--reload")),
        limit_(arguments.duration("--limit", seconds(10))), json_(command.json), file_(path_, !reload_.empty(), 0666) {}

  // Returns the instances of the existing file. Error: the file cannot be replaced, or belongs to another service.
  Result<std::optional<client::InstanceSet>> open() {
    TRY(file_.file().check());
    auto instances = library::read_instance_file(file_.file(), path_, name_);
    if (instances || instances.error().code == Code::Exists) return instances;
    print_error("witan: " + instances.error().message);
    return std::optional<client::InstanceSet>();
  }

  // The file stays as it is until a server has answered, and while the servers refuse the service. Returns the refusal
  // if the servers have never answered otherwise.
  Result<> run(const Service& service, const std::stop_token& stop) {
    for (uint64_t known = 0; !stop.stop_requested();) {
      const Result<ServiceView> view = service.next({.number = known, .instances = {}}, Wait(kInstanceFileTick, stop));
      if (view) known = view->number;
      if (!view && view.error().code != Code::Timeout) {
        if (!has_applied_) return view.error();
        std::this_thread::sleep_for(kInstanceFileTick);  // watch_troubles() reports the refusal
      }
      const Result<client::InstanceSet> instances = library::confirmed_instances(service);
      if (!instances) continue;
      const Result<> previous = outcome_;
      outcome_ = apply(*instances);
      if (!outcome_ && outcome_ != previous) print_error("witan: " + outcome_.error().message);
    }
    return {};
  }

 private:
  Result<> apply(const client::InstanceSet& instances) {
    const std::string text = TRY(client::encode_instance_file(name_, instances));
    const bool changes = file_.differs(text);
    // A reload that has run is not repeated, because it may have had effects.
    const bool is_unfinished = !outcome_ && outcome_.error().code == Code::Io;
    if (!changes && has_applied_ && !is_unfinished) return outcome_;
    has_applied_ = true;
    if (changes) TRY(file_.write(text));
    const Result<> reloaded = file_.reload([this] {
      return run_hook(reload_, {.variables = {"WITAN_SERVICE_NAME=" + name_, "WITAN_SERVICE_FILE=" + path_}}, limit_);
    });
    if (!reloaded) return fail(reloaded.error().code, "the reload has failed: " + reloaded.error().message);
    print_count(instances, changes);
    return {};
  }

  void print_count(const client::InstanceSet& instances, bool changes) const {
    const size_t count = instances.usable().size();
    const auto kept =
        std::ranges::count_if(instances.entries(), [](const auto& each) { return each.kept_until_ms != 0; });
    const std::string remark = kept == 0 ? "" : fmt::format(", of which the guard keeps {}", kept);
    print_now(json_ ? wire::JsonObject()
                          .bytes("file", path_)
                          .field("instances", count)
                          .field("kept", kept)
                          .field("changed", changes)
                          .line()
                    : fmt::format("{} has {}{}\n", one_line_of(path_), counted(count, "instance"), remark));
  }

  const std::string name_;
  const std::string path_;
  const std::string reload_;
  const Duration limit_;
  const bool json_;
  ReloadedFile file_;
  bool has_applied_ = false;
  Result<> outcome_;  // of the last apply()
};

}  // namespace

int follow_service_file(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  constexpr std::string_view kTask = "follow the service";
  const std::optional<registry::GuardRule> rule = guard_rule_of(arguments);
  if (const Result<> valid = rule ? rule->check() : Result<>(); !valid) return fail_usage(valid.error().message);
  SignalQueue signals;
  InstanceFileWriter writer(command, arguments);
  const auto cached = writer.open();
  if (!cached) return fail_without_advice(kTask, cached.error());

  const Service service =
      library::follow_with(Registry(client), arguments.text("NAME"), {.guard = rule, .cached = *cached});
  std::stop_source stop;
  const Result<> ended = run_with_signals(
      signals, [&] { return writer.run(service, stop.get_token()); }, [&](int) { stop.request_stop(); });
  return ended ? kDone : fail_reading(command, kTask, ended.error());
}

}  // namespace witan::cli
