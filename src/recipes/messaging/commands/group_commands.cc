// `witan group`: joins a group with a command that answers its calls, calls members, lists them, and broadcasts.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/os/input_file.h"
#include "foundation/os/programs/job.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/client_command.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/subcommand.h"
#include "program/cli/terminal.h"
#include "program/cli/until_signal.h"
#include "witan/messenger.h"
#include "witan/troubles.h"

namespace witan::cli {
namespace {

// The argument BODY; standard input for "-" or without one. Errors: Invalid above `most` bytes.
Result<std::string> message_body(const Arguments& arguments, size_t most) {
  if (arguments.text("BODY", "-") != "-") return arguments.text("BODY");
  Result<std::string> body = os::read_to_end(STDIN_FILENO, (most >> 20) + 1);
  if (body && body->size() <= most) return body;
  if (!body && body.error().code != Code::Exhausted) return fail(Code::Io, "standard input cannot be read");
  return fail(Code::Invalid, fmt::format("standard input has more than the limit of {} bytes", most));
}

MessengerTls group_tls_of(const Arguments& arguments) {
  return {.cacert = arguments.text("--call-cacert"),
          .cert = arguments.text("--call-cert"),
          .key = arguments.text("--call-key"),
          .crl = arguments.text("--call-crl")};
}

std::string json_of_peer(const Peer& peer) {
  wire::JsonObject out;
  out.bytes("id", peer.id).field("incarnation", peer.incarnation);
  return out.bytes("address", peer.address).bytes("data", peer.data).text();
}

// ---- join ---------------------------------------------------------------------------------------

std::string_view name_of_event(GroupEvent::Kind kind) {
  switch (kind) {
    case GroupEvent::Kind::View: return "view";
    case GroupEvent::Kind::Joined: return "joined";
    case GroupEvent::Kind::Left: return "left";
    case GroupEvent::Kind::Broadcast: return "broadcast";
    case GroupEvent::Kind::Gap: return "gap";
  }
  return "?";
}

std::string line_of_event(const GroupEvent& event, bool json) {
  const std::string_view kind = name_of_event(event.kind);
  const bool broadcast = event.kind == GroupEvent::Kind::Broadcast;
  if (json) {
    wire::JsonObject out;
    out.field("event", kind).field("revision", event.revision);
    if (broadcast) return out.bytes("from", event.from).bytes("topic", event.topic).bytes("body", event.body).line();
    return out.list("members", event.members, json_of_peer).line();
  }
  if (broadcast) return fmt::format("{} {} {}\n", kind, one_line_of(event.topic), one_line_of(event.body));
  std::string line(kind);
  for (const Peer& peer : event.members) line += " " + one_line_of(peer.id);
  return line + "\n";
}

// The runs of COMMAND.
struct GroupJobs {
  Result<std::string> run(const Request& request) const {
    // An environment variable ends at a zero byte, so the command would see another name.
    if ((request.method + request.from).contains('\0')) return fail(Code::Invalid, "a name contains a zero byte");
    os::Job job;
    job.words = program;
    job.variables = {"WITAN_METHOD=" + request.method, "WITAN_FROM=" + request.from, "WITAN_MEMBER=" + id};
    job.input = request.body;
    job.max_output = kMaxCallBody;
    job.stop = request.stop_token;
    Result<os::JobResult> result = os::run_job(job);
    // The command has run if its output was too long.
    if (!result && result.error().code == Code::Exhausted) return fail(Code::Unknown, result.error().message);
    if (!result) return std::move(result).error();
    if (result->exit_code != 0) return fail(Code::Unknown, result->failure());
    return std::move(result->output);
  }

  std::vector<std::string> program;
  std::string id;
};

// Waits until `finished` is set. Returns the signal that ended the wait before that; 0 if none.
int wait_for_group(SignalQueue& signals, const std::atomic<bool>& finished, const std::string& progress) {
  constexpr Duration kPoll = milliseconds(20);
  constexpr int kQuietPolls = 50;
  for (int polls = 1; !finished; ++polls) {
    const int signal = wait_for_end_signal(signals, kPoll);
    if (signal != 0) return signal;
    if (polls == kQuietPolls) print_error(progress);
  }
  return 0;
}

// The result of an asynchronous call. Shared with its callback, which may outlive the command.
template <class T>
struct GroupStep {
  static Callback<T> callback(const std::shared_ptr<GroupStep>& step) {
    return [step](Result<T> value) {
      step->result = std::move(value);
      step->finished = true;
    };
  }
  Result<T> result;
  std::atomic<bool> finished = false;
};

int join_group(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  SignalQueue signals;
  const std::string name = arguments.text("NAME");
  MessengerOptions options{.id = arguments.text("--id"), .advertise = arguments.text("--advertise")};
  options.listen = arguments.text("--listen");
  options.insecure = arguments.has("--insecure-calls");
  options.tls = group_tls_of(arguments);
  options.data = arguments.text("--data");
  options.concurrency = static_cast<size_t>(arguments.number("--concurrency", 8));
  if (const Result<> found = os::find_program(arguments.program[0]); !found) return fail_program(found.error());
  if (const Result<> found = check_start(client); !found) return fail_reading(command, "join " + name, found.error());
  const Messenger node(Session(client, arguments.duration("--ttl", seconds(10))), name, options);
  node.handle("*", [jobs = GroupJobs{arguments.program, options.id}](const Request& call) { return jobs.run(call); });
  const Watch events = node.subscribe([json = command.json](const Result<GroupEvent>& event) {
    if (event) print_now(line_of_event(*event, json));
  });

  const auto start = std::make_shared<GroupStep<Peer>>();
  node.start(arguments.duration("--wait", Wait::kForever), GroupStep<Peer>::callback(start));
  const std::string waiting =
      fmt::format("witan: waiting for a lease, and until the id {} is free in {}", options.id, name);
  int signal = wait_for_group(signals, start->finished, waiting);
  if (signal != 0) return kSignal + signal;
  if (!start->result) {
    fail_without_advice("join " + name, start->result.error());
    return start->result.error().code == Code::Timeout ? kNotObtained : kError;
  }
  print_error(fmt::format("witan: {} is a member of {} at {}", options.id, name, start->result->address));
  while (signal == 0) signal = wait_for_end_signal(signals, Duration::max());

  const auto leave = std::make_shared<GroupStep<void>>();
  node.leave(Wait::kForever, GroupStep<void>::callback(leave));
  signal = wait_for_group(signals, leave->finished, "witan: finishing the calls; a second signal ends them");
  return signal == 0 ? kDone : kSignal + signal;
}

// ---- call, members and broadcast ----------------------------------------------------------------

// A program that is no member.
Messenger group_visitor(const Client& client, const Arguments& arguments) {
  return {Session(client), arguments.text("NAME"), {.tls = group_tls_of(arguments)}};
}

std::string json_of_reply(const Reply& reply) {
  return wire::JsonObject().bytes("member", reply.member).bytes("body", reply.body).line();
}

int print_gathered(Gathered gathered, bool json) {
  std::ranges::sort(gathered.replies, {}, &Reply::member);
  std::string text;
  for (Reply& reply : gathered.replies) {
    if (!json && reply.body.ends_with('\n')) reply.body.pop_back();
    text += json ? json_of_reply(reply) : fmt::format("{}: {}\n", one_line_of(reply.member), one_line_of(reply.body));
  }
  for (const auto& [id, error] : gathered.missing) {
    if (json) text += wire::JsonObject().bytes("member", id).bytes("error", error.message).line();
    print_error("witan: " + error.message);
  }
  return print_now(text) == kDone && gathered.missing.empty() ? kDone : kError;
}

int call_group(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string method = arguments.text("METHOD");
  const std::string task = "call " + one_line_of(method);
  const bool all = arguments.has("--all");
  Result<std::string> body = message_body(arguments, kMaxCallBody);
  if (!body) return fail_without_advice(task, body.error());
  const Messenger node = group_visitor(client, arguments);
  const Duration timeout = command.connection.options.timeout;
  if (const auto view = node.members(timeout); !view) return fail_reading(command, task, view.error());
  if (all) {
    Result<Gathered> gathered = node.gather(method, *std::move(body), timeout, Need::Partial);
    return gathered ? print_gathered(*std::move(gathered), command.json) : fail_without_advice(task, gathered.error());
  }
  To to = arguments.has("--by-key") ? To::key(arguments.text("--by-key")) : To::any();
  if (arguments.has("--to")) to = arguments.text("--to");
  const Result<Reply> reply =
      node.call(arguments.has("--idempotent") ? to.idempotent() : to, method, *std::move(body), timeout);
  if (!reply) return fail_without_advice(task, reply.error());
  return print_now(command.json ? json_of_reply(*reply) : reply->body);
}

int list_group(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const auto members = group_visitor(client, arguments).members(command.connection.options.timeout);
  if (!members) return fail_reading(command, "list the members", members.error());
  std::string text;
  for (const Peer& peer : *members) {
    text += command.json ? json_of_peer(peer)
                         : fmt::format("{} {}{}{}", one_line_of(peer.id), one_line_of(peer.address),
                                       peer.data.empty() ? "" : " ", one_line_of(peer.data));
    text += '\n';
  }
  return print_now(text);
}

int broadcast_to_group(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  Result<std::string> body = message_body(arguments, kMaxBroadcastBody);
  if (!body) return fail_without_advice("broadcast", body.error());
  const Result<Revision> sent = group_visitor(client, arguments).broadcast(arguments.text("TOPIC"), *std::move(body));
  if (!sent && sent.error().code == Code::Unknown) return fail_without_advice("broadcast", sent.error());
  if (!sent) return fail_with(command, "broadcast", sent.error());
  return command.json ? print_now(wire::JsonObject().field("revision", *sent).line()) : kDone;
}

using GroupKind = Parameter::Kind;
constexpr Parameter kGroupName{"NAME", GroupKind::Name, "the group", {}, true};
constexpr Parameter kGroupBody{"BODY", GroupKind::Text, "the message (default: -, which reads standard input)"};
constexpr Parameter kCallCacert{"--call-cacert", GroupKind::Name, "the authorities of the group, for calls with TLS",
                                "FILE"};
constexpr Parameter kCallCert{"--call-cert", GroupKind::Name, "the certificate of this program for calls", "FILE"};
constexpr Parameter kCallKey{"--call-key", GroupKind::Name, "the private key of --call-cert", "FILE"};
constexpr Parameter kCallCrl{"--call-crl", GroupKind::Name, "revocation lists for the certificates of the group",
                             "FILE"};

Subcommand join_subcommand() {
  return {"join",
          "Joins a group, and answers each call with a command.",
          "  witan group join /groups/search --id s1 -- tr a-z A-Z\n\n"
          "The command reads the body on standard input and writes the reply to standard output.\n"
          "WITAN_METHOD, WITAN_FROM and WITAN_MEMBER are set. Another exit code than 0 fails the call.\n"
          "Joins, leaves and broadcasts are printed. A signal ends the membership after the running calls.\n",
          {kGroupName,
           {"--id", GroupKind::Name, "the id of this member", "ID", true},
           {"--listen", GroupKind::Name, "address for calls (default: the address towards the cluster, any port)",
            "HOST:PORT"},
           {"--advertise", GroupKind::Name, "address by which others reach this member", "HOST[:PORT]"},
           {"--data", GroupKind::Text, "anything that others need to know", "TEXT"},
           {"--concurrency", GroupKind::Number, "commands that run at once (default: 8)", "N", false, 1, 1000},
           {"--ttl", GroupKind::Duration, "a silent member is removed after this time (default: 10s)", "DURATION",
            false, 1000},
           {"--wait", GroupKind::Duration, "give up if the id is not free within this time", "DURATION", false, 1},
           {"--insecure-calls", GroupKind::Switch, "answer everybody in plain text, even on a secured cluster"},
           kKeepTrying,
           kCallCacert,
           kCallCert,
           kCallKey,
           kCallCrl},
          Subcommand::Program::Required,
          join_group,
          {kWaitHasPassed, kProgramNotExecutable, kProgramNotFound, kSignalOfCommand}};
}

Subcommand call_subcommand() {
  return {"call",
          "Calls one member or all members, and prints the replies.",
          "  witan group call /groups/search query cats --all\n\n"
          "Without --to, --by-key and --all, any member gets the call. --timeout is the deadline of the call.\n",
          {kGroupName,
           {"METHOD", GroupKind::Name, "the method", {}, true},
           kGroupBody,
           {"--to", GroupKind::Name, "call the member with this id", "ID"},
           {"--by-key", GroupKind::Text, "call the member for this key", "KEY"},
           {"--all", GroupKind::Switch, "call all members; the exit code is 1 if a reply is missing"},
           {"--idempotent", GroupKind::Switch, "send the call again if its connection breaks"},
           kCallCacert,
           kCallCert,
           kCallKey,
           kCallCrl},
          Subcommand::Program::None,
          call_group,
          {},
          {{"--to --by-key --all", Subcommand::Rule::AtMostOne, "", "use only one of --to, --by-key and --all"},
           {"--idempotent", Subcommand::Rule::Excludes, "--all", "--idempotent has no effect with --all"}}};
}

}  // namespace

CommandFamily group_commands() {
  return {"group",
          "Exchanges calls and broadcasts within a group of programs.",
          {join_subcommand(),
           call_subcommand(),
           {"members",
            "Prints the id, the address and the data of each member.",
            "  witan group members /groups/search\n",
            {kGroupName},
            Subcommand::Program::None,
            list_group},
           {"broadcast",
            "Sends a message to all members, which receive all broadcasts in one order.",
            "  witan group broadcast /groups/search flush index-7\n",
            {kGroupName, {"TOPIC", GroupKind::Name, "the topic", {}, true}, kGroupBody},
            Subcommand::Program::None,
            broadcast_to_group}}};
}

}  // namespace witan::cli
