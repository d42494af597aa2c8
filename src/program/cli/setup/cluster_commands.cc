// `witan init` and `witan cluster`: the commands that make and change a cluster file.
#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/printable.h"
#include "foundation/base/shell_word.h"
#include "foundation/base/text.h"
#include "foundation/os/certificate_review.h"
#include "foundation/os/cluster_key.h"
#include "foundation/os/files/new_file.h"
#include "foundation/os/files/replace_file.h"
#include "foundation/os/input_file.h"
#include "foundation/os/machine.h"
#include "foundation/wire/json_object.h"
#include "program/cli/seed_addresses.h"
#include "program/cli/setup/setup_report.h"
#include "program/settings/cluster_file.h"

namespace witan::cli {
namespace {

using config::ClusterFile;

constexpr std::string_view kAuthorityName = "Witan authority";

std::string new_cluster_key() { return std::string(os::without_last_line_ends(os::make_cluster_key())); }

// Each authority has a name of its own, because some clients try only the first one with the issuer's name.
Result<os::CertifiedKey> new_cluster_authority() {
  constexpr int64_t kHour_ms = 3'600'000;  // for machines whose clocks are behind
  constexpr int64_t kTenYears_ms = kHour_ms * 24 * 3650;
  const int64_t now_ms = os::wall_time().ms;
  return os::make_certificate({.kind = os::CertificateRequest::Kind::Authority,
                               .name = fmt::format("{} {:016x}", kAuthorityName, os::random_seed()),
                               .begin = {now_ms - kHour_ms},
                               .end = {now_ms + kTenYears_ms}},
                              nullptr);
}

using Notes = std::vector<std::string>;

std::string lines_of_notes(const Notes& notes) {
  return notes.empty() ? "" : fmt::format("{}\n", fmt::join(notes, "\n"));
}

bool trusts_cluster(const os::Context& context, const ClusterFile& file) {
  const std::vector<std::string> trusted = file.trusted_certificates();
  return std::ranges::find_first_of(trusted, context.authorities()) != trusted.end();
}

// Errors: NotFound; Exists, for a context that must not be overwritten.
Result<os::CredentialText> read_operator_context(const os::Contexts& contexts, const std::string& name,
                                                 const ClusterFile& file) {
  const std::string path = TRY(contexts.path_of(name));
  const Result<os::Context> old = contexts.read(name);
  if (old && trusts_cluster(*old, file) && !old->text.keys.empty()) return old->text;
  if (!old && old.error().code == Code::NotFound) return old.error();
  if (!old) return fail(Code::Exists, old.error().message + "; correct or delete that file");
  return fail(Code::Exists, fmt::format("the context {} is not the operator's context of this cluster, or has missed a "
                                        "whole rotation: choose another --name, or delete {}",
                                        name, path));
}

// Gives the context a new certificate of root, and the present seeds. Returns the notes of follow_seeds().
Result<Notes> write_operator_context(const os::Contexts& contexts, const std::string& name, const ClusterFile& file) {
  const Result<os::CredentialText> old = read_operator_context(contexts, name, file);
  if (!old && old.error().code != Code::NotFound) return old.error();
  const os::Validity valid = TRY(os::validity_of_authority(file.signer()));
  const os::CertifiedKey root =
      TRY(os::make_certificate({.name = "root", .begin = valid.begin, .end = valid.end}, &file.signer()));
  os::CredentialText text = old.value_or(os::CredentialText());
  text.keys = {root.key};
  text.certificates = file.trusted_certificates();
  text.certificates.insert(text.certificates.begin(), root.certificate);
  Notes notes = follow_seeds(text, file.seeds);
  TRY(contexts.write(name, text));
  return notes;
}

Result<SetupReport> add_operator_context(const os::Contexts& contexts, const std::string& name,
                                         const ClusterFile& file) {
  std::string selected = TRY(contexts.selected());
  const Notes notes = TRY(write_operator_context(contexts, name, file));
  if (selected.empty()) {
    TRY(contexts.select(name));
    selected = name;
  }
  const std::string choice = selected == name
                                 ? "and selected it"
                                 : fmt::format("but {} stays selected: run `witan context use {}`", selected, name);
  return SetupReport{
      fmt::format("wrote the context {} for the user root, {}\n{}", name, choice, lines_of_notes(notes)),
      wire::JsonObject().field("context", name).field("selected", selected == name).optional("notes", notes).line()};
}

Result<std::vector<std::string>> keys_of_adopted_cluster(const std::string& path) {
  std::vector<std::string> keys;
  if (path.empty()) return keys;
  TRY(os::read_cluster_keys(path));
  const std::string text = TRY(os::read_text_file(path));
  for (const std::string& line : std::vector<std::string>(absl::StrSplit(text, '\n', absl::SkipWhitespace()))) {
    if (!trimmed(line).starts_with('#')) keys.emplace_back(trimmed(line));
  }
  return keys;
}

// The members listen for each other at the port of the first seed, and for clients at the default ports.
Result<> check_peer_port(const env::Address& seed) {
  constexpr uint16_t kClientPorts[] = {2181, 2379, 2381, 8500, 8600};
  if (std::ranges::count(kClientPorts, seed.port) == 0) return {};
  return fail(Code::Invalid,
              fmt::format("the seed {} has a port for clients: name the peer port, or no port for 2380", seed.text()));
}

Result<ClusterFile> new_cluster_file(const Arguments& arguments) {
  const bool adopts = arguments.has("--adopt");
  if (adopts && (arguments.has("--members") || arguments.has("--founders")))
    return fail(Code::Invalid, "--adopt founds no cluster: remove --members and --founders");
  if (!adopts && arguments.has("--cluster-key-file")) return fail(Code::Invalid, "--cluster-key-file needs --adopt");
  ClusterFile file{.id = fmt::format("{:016x}", os::random_seed()), .keys = {new_cluster_key()}};
  file.seeds = TRY(config::parse_seeds(arguments.text("--seeds")));
  file.name = arguments.text("--name", file.seeds.front().host);
  file.named_founders = TRY(config::parse_member_names(arguments.text("--founders")));
  file.authorities.push_back(TRY(new_cluster_authority()));
  if (adopts) {
    file.keys = TRY(keys_of_adopted_cluster(arguments.text("--cluster-key-file")));
    return file;
  }
  TRY(check_peer_port(file.seeds.front()));
  file.created = {os::wall_time().ms / 1000 * 1000};
  file.founders = static_cast<size_t>(
      arguments.number("--members", file.named_founders.empty() ? 3 : std::ssize(file.named_founders)));
  if (file.seeds.size() <= file.founders || !file.named_founders.empty()) return file;
  return fail(Code::Invalid,
              "there are more seeds than members, so two groups could each found a cluster: name the first members "
              "with --founders");
}

Result<SetupReport> init_cluster(const os::Contexts& contexts, const Arguments& arguments) {
  const std::string path = arguments.text("FILE");
  const ClusterFile file = TRY(new_cluster_file(arguments));
  const std::string bytes = TRY(config::format_cluster_file(file));
  TRY(os::write_new_file(path, bytes, os::FileReaders::Owner));
  const std::string written = fmt::format("wrote {}, which gives all rights in the cluster\n", path);
  if (file.founders == 0) {
    return SetupReport{fmt::format("{}next: copy it to each member, and restart one after the other with --cluster {} "
                                   "beside its present settings\n",
                                   written, path),
                       wire::JsonObject().field("adopts", true).line()};
  }
  Result<SetupReport> report = add_operator_context(contexts, file.name, file);
  if (!report) {
    std::remove(path.c_str());
    return report;
  }
  report->text = fmt::format(
      "{}{}next: copy the file to {}, and run `witan serve --cluster {}` there within a day\n", written, report->text,
      file.founders == 1 ? "the founder" : fmt::format("each of the {} founders", file.founders), shell_word(path));
  return report;
}

Result<SetupReport> make_operator_context(const os::Contexts& contexts, const Arguments& arguments) {
  const ClusterFile file = TRY(config::read_cluster_file(arguments.text("FILE")));
  return add_operator_context(contexts, arguments.text("--name", file.name), file);
}

// Each step leaves a file whose members still work with the members and clients of the step before.
Result<> rotate_secrets(ClusterFile& file, const std::string& step) {
  const std::string_view due = file.authorities.size() == 1 ? "add" : file.newest_signs ? "drop" : "switch";
  if (step != due) return fail(Code::Refused, fmt::format("the next step for this file is {}", due));
  file.newest_signs = step == "switch";
  if (step == "add") {
    file.authorities.push_back(TRY(new_cluster_authority()));
    if (!file.keys.empty()) file.keys.push_back(new_cluster_key());
  } else if (step == "drop") {
    file.authorities.erase(file.authorities.begin());
    if (!file.keys.empty()) file.keys = {file.keys.back()};
  }
  return {};
}

// All that must happen after `step`, in order. `path` is quoted for a shell.
// No member starts while an expired authority signs, so `switch` must then follow `add` without a restart.
Notes tasks_after(std::string_view step, const std::string& path, bool has_expired_signer) {
  const bool switches_at_once = step == "add" && has_expired_signer;
  Notes tasks = {switches_at_once ? "restart no member yet, because the old authority has expired and still signs"
                                  : "copy the file to each member, and restart one after the other"};
  if (step == "switch") {
    tasks.push_back(fmt::format(
        "run `witan cluster context {}` wherever else the operator's context is used, also for an archiver", path));
    tasks.push_back(
        fmt::format("replace each client certificate with one from `witan grant NAME --certificate {}`", path));
  } else {
    tasks.push_back(fmt::format(
        "update each context with `witan cluster trust {} CONTEXT`, and restart the programs that do not reload it",
        path));
    tasks.push_back(fmt::format("give the output of `witan cluster trust {}` to all other clients", path));
    tasks.emplace_back("put that output into the --link-ca-file of all members of each linked datacenter");
  }
  if (step == "drop") {
    tasks.emplace_back("check that `witan status` no longer warns of the rotation");
    tasks.emplace_back(
        "if the old file was stolen, renew all passwords and tokens, as with `witan grant NAME --renew`");
  } else if (switches_at_once) {
    tasks.push_back(fmt::format("run `witan cluster rotate {} switch`", path));
  } else {
    tasks.push_back(fmt::format("when `witan status` names it as the next step, run `witan cluster rotate {} {}`", path,
                                step == "add" ? "switch" : "drop"));
  }
  return tasks;
}

Result<SetupReport> rotate_cluster(const os::Contexts& contexts, const Arguments& arguments) {
  const std::string path = arguments.text("FILE");
  const std::string step = arguments.text("STEP");
  ClusterFile file = TRY(config::read_cluster_file(path));
  TRY(rotate_secrets(file, step));
  const bool has_expired_signer = TRY(os::validity_of_authority(file.signer())).end < os::wall_time();
  const std::string bytes = TRY(config::format_cluster_file(file));
  TRY(os::replace_file(path, bytes, 0600));
  // The step is taken now, so a context that cannot follow must not make the step look failed.
  const bool has_context = std::ranges::count(contexts.names(), file.name) > 0;
  const Result<Notes> notes = has_context ? write_operator_context(contexts, file.name, file) : Notes();
  const bool context_changed = has_context && notes.has_value();
  Notes tasks = tasks_after(step, shell_word(path), has_expired_signer);
  if (!notes) {
    tasks.insert(tasks.begin(), fmt::format("run `witan cluster context {}`, because your context is unchanged: {}",
                                            shell_word(path), notes.error().message));
  }
  std::string text = fmt::format("changed {}\n", path);
  if (context_changed) text += fmt::format("changed the context {}\n{}", file.name, lines_of_notes(*notes));
  text += fmt::format("next: {}\n", fmt::join(tasks, "\nthen: "));
  wire::JsonObject json;
  json.field("step", step).field("context_changed", context_changed).optional("notes", notes.value_or(Notes()));
  return SetupReport{text, json.field("next", tasks).line()};
}

// A context lists the older authority first. So the authority that a rotation drops precedes the file's newest
// authority, and each authority behind the newest one is from a later rotation, or was added by hand.
// Error: Refused, for an authority of a later rotation.
Result<> check_removed_authorities(const os::Context& context, const ClusterFile& file, bool is_forced) {
  const std::span<const std::string> present = context.authorities();
  const std::vector<std::string> trusted = file.trusted_certificates();
  const auto newest = std::ranges::find(present, trusted.back());
  const WallTime newest_begin = TRY(os::validity_of_authority(file.authorities.back())).begin;
  for (const std::string& authority : std::span(newest, present.end())) {
    if (std::ranges::count(trusted, authority) > 0) continue;
    const Result<os::CertificateFacts> facts = os::facts_of_certificate(authority);
    if (!facts) continue;
    if (!is_forced && facts->subject.contains(kAuthorityName) && facts->begin >= newest_begin) {
      return fail(Code::Refused, fmt::format("{} trusts a newer authority, so this file is from before a rotation: use "
                                             "the current file, or add --force to remove that authority",
                                             context.path));
    }
    print_error(fmt::format("witan: warning: the authority {} is removed from the context, because this file lacks it",
                            printable(facts->subject)));
  }
  return {};
}

Result<SetupReport> trust_cluster(const os::Contexts& contexts, const Arguments& arguments) {
  const ClusterFile file = TRY(config::read_cluster_file(arguments.text("FILE")));
  const std::vector<std::string> trusted = file.trusted_certificates();
  if (!arguments.has("CONTEXT"))
    return SetupReport{fmt::format("{}", fmt::join(trusted, "")),
                       wire::JsonObject().field("authorities", trusted).line()};
  os::Context context = TRY(contexts.read(arguments.text("CONTEXT")));
  if (!trusts_cluster(context, file) && !arguments.has("--force")) {
    return fail(Code::Refused,
                fmt::format("{} trusts no authority of this file: it is damaged or for another cluster, or has "
                            "missed a whole change and needs --force",
                            context.path));
  }
  TRY(check_removed_authorities(context, file, arguments.has("--force")));
  context.text.certificates.resize(context.text.keys.size());
  context.text.certificates.insert(context.text.certificates.end(), trusted.begin(), trusted.end());
  const std::string bytes = TRY(os::format_context(context.text));
  TRY(os::replace_file(context.path, bytes, 0600));
  if (!context.text.get("cacert").empty()) {
    print_error(fmt::format("witan: the context's field cacert overrides these CAs: also update {}",
                            context.files().authorities));
  }
  return SetupReport{fmt::format("changed {}\n", context.path), wire::JsonObject().bytes("file", context.path).line()};
}

constexpr Parameter kClusterFile{"FILE", Parameter::Kind::Name, "the cluster file", {}, true};
constexpr Parameter kContextName{"--name", Parameter::Kind::Name,
                                 "the name of the operator's context (default: the first seed)", "NAME"};

}  // namespace

CommandFamily init_command() {
  using Kind = Parameter::Kind;
  constexpr std::string_view kSummary = "Create the file from which `witan serve --cluster` makes a secured cluster.";
  constexpr std::string_view kHelp = R"(Examples:
  witan init cluster.secret --seeds witan.example.net --founders n1,n2,n3
  witan init cluster.secret --seeds 10.0.0.1,10.0.0.2,10.0.0.3 --adopt --cluster-key-file cluster.key

The command never overwrites a file. It also writes the operator's context, and selects it unless one is selected.
)";
  std::vector<Parameter> parameters = {
      kClusterFile,
      {"--seeds", Kind::Name,
       "names or addresses of the members, with the peer port unless it is 2380; a name may have several addresses",
       "HOSTS", true},
      {"--members", Kind::Number, "the number of machines that found the cluster (default 3)", "N", false, 1, 254},
      {"--founders", Kind::Name, "the names of those machines; needed if there are or will be more machines", "NAMES"},
      kContextName,
      {"--adopt", Kind::Switch, "the cluster exists, and keeps its ports for clients and its access control"},
      {"--cluster-key-file", Kind::Name, "with --adopt: the present key of the members", "FILE"}};
  return {
      "init",
      kSummary,
      {{.summary = kSummary, .help = kHelp, .parameters = std::move(parameters), .run = run_on_files<init_cluster>}},
      false};
}

CommandFamily cluster_commands() {
  using Kind = Parameter::Kind;
  constexpr std::string_view kRotateHelp =
      R"(  witan cluster rotate cluster.secret add       the members accept a second key and a second authority
  witan cluster rotate cluster.secret switch    the new authority signs; all clients must trust it by now
  witan cluster rotate cluster.secret drop      the old key and the old authority end

After each step, copy the file to the members, and restart one after the other. Each step prints what clients and
linked datacenters need before the next one. `witan status` names the members that have missed a step.
)";
  return {
      "cluster",
      "Change the keys of a cluster file, and make contexts from it.",
      {{.name = "rotate",
        .summary = "Take one of the three steps that replace the key and the authority",
        .help = kRotateHelp,
        .parameters = {kClusterFile, {"STEP", Kind::Choice, "the step", "add|switch|drop", true}},
        .run = run_on_files<rotate_cluster>},
       {.name = "trust",
        .summary = "Write the authorities of a cluster file into a context, or print them",
        .help = "  witan cluster trust cluster.secret shop.context\n  witan cluster trust cluster.secret > ca.pem\n",
        .parameters = {kClusterFile,
                       {"CONTEXT", Kind::Name, "a name or a file"},
                       {"--force", Kind::Switch, "also change a context that trusts none of them yet, or a newer one"}},
        .run = run_on_files<trust_cluster>,
        .rules = {{"--force", Subcommand::Rule::IdleWithout, "CONTEXT"}}},
       {.name = "context",
        .summary = "Write the operator's context again, also on another machine",
        .help =
            "  witan cluster context cluster.secret\n\nThe addresses follow corrected seeds. Your own edits stay.\n",
        .parameters = {kClusterFile, kContextName},
        .run = run_on_files<make_operator_context>}},
      false};
}

}  // namespace witan::cli
