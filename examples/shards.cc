// A sharded service of counters that loses no acknowledged increment. The counts are only on the disks of the replicas
// (counter_file.h). The cluster records which replicas have all of them: the holders of a strict placement.
//
//   1. The primary of a partition stores a write, sends the write to the other holders, and then acknowledges it.
//      A holder that does not confirm the write is removed before the acknowledgement.
//   2. A replica that comes online catches up: the primary sends a copy, and then admits the replica as a holder.
//   3. Only a holder is promoted, so each primary has all acknowledged writes. Without a holder, the partition waits.
//   4. The holders report the versions of their data, and the newest one is promoted. So a disk that was put back from
//      an older copy takes no count back, and a directory may return under another id.
#include <witan/context.h>
#include <witan/participant.h>
#include <witan/router.h>
#include <witan/troubles.h>

#include <deque>
#include <filesystem>
#include <iomanip>
#include <iostream>
#include <map>
#include <mutex>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <tuple>

#include "counter_file.h"
#include "stop_on_signals.h"

using namespace std::chrono_literals;
using witan::Code;
using witan::Error;
using witan::Result;

constexpr const char* kUsage = R"(usage:
  shards ENDPOINTS --id ID [--data DIRECTORY] [--listen HOST:PORT] [--ttl SECONDS]
      runs a participant until SIGINT or SIGTERM; start at least two
  shards ENDPOINTS
      adds 1 to the counter that each line of the standard input names, and prints the count
ENDPOINTS may be a file NAME.context from `witan grant`.
Both take --cacert FILE, --cert FILE, --key FILE and --user NAME:PASSWORD. With --cert, their calls use TLS, too.
)";

constexpr const char* kPlacement = "/placement/counters";
constexpr const char* kGroup = "/groups/counters";
constexpr int kPartitions = 24;
constexpr int kReplicas = 3;
constexpr int kMinHolders = 2;  // an acknowledged write survives the loss of one disk

// A copy is one message, so a partition must fit into witan::kMaxCallBody.
constexpr size_t kMaxName = 100;
constexpr size_t kMaxCounters = 30'000;

constexpr auto kReplicaWait = 5s;   // a holder that confirms no write in this time is removed
constexpr auto kPrimaryWait = 20s;  // covers a failover, and the primary's wait for its replicas

// The body of a call between two replicas of a partition.
struct Message {
  int partition = 0;
  std::string storage{};  // of the replica that gets the data
  std::string line{};     // "write" and "copy": Counters::line(). "catch-up": the ticket

  std::string text() const {
    std::ostringstream out;
    out << partition << ' ' << std::quoted(storage) << ' ' << std::quoted(line);
    return out.str();
  }

  static Result<Message> parse(const std::string& text) {
    std::istringstream in(text);
    Message message;
    in >> message.partition >> std::quoted(message.storage) >> std::quoted(message.line);
    if (in.fail() || message.partition < 0 || message.partition >= kPartitions) {
      return Error{Code::Invalid, "the body is not a message of a replica"};
    }
    return message;
  }
};

// The parts of a participant that its replicas share.
struct Host {
  const witan::Placement& placement;
  const witan::Messenger& messenger;
  std::string directory;
  std::string storage;  // the identity of the directory
};

// This participant's replica of one partition. The public functions run on any thread.
class Replica {
 public:
  Replica(const Host& host, int partition)
      : host_(host), partition_(partition), file_(partition_path(host.directory, partition)) {}

  Result<> change_state(const witan::DataTransition& transition) {
    if (transition.to() == "primary") return promote(transition.fencing_token());
    if (transition.to() == "offline") {
      go_offline(transition.reason());
    } else if (transition.from() == "primary") {
      demote(transition.reason());
    } else {
      go_online(transition);
      catch_up(transition);
      if (transition.origin() == witan::DataOrigin::Own) return check_not_dropped();
    }
    return {};
  }

  // Sequence 0 means no data: the token of a dropped replica only rejects former primaries.
  witan::DataVersion version() {
    const std::lock_guard lock(mutex_);
    const Version stored = file_.all().version;
    return stored.sequence == 0 ? witan::DataVersion() : witan::DataVersion{stored.token, stored.sequence};
  }

  // At the primary: adds 1 to a counter, and returns the count.
  Result<std::string> add(const std::string& name, witan::Revision token) {
    if (name.empty() || name.size() > kMaxName || name.find_first_of(" \t\n\v\f\r") != std::string::npos) {
      return Error{Code::Invalid, "a name has 1 to " + std::to_string(kMaxName) + " bytes, without white space"};
    }
    const std::lock_guard lock(mutex_);
    const Counters& all = file_.all();
    if (!holders_ || all.version.token != token) return Error{Code::Refused, "the partition has a newer primary"};
    const bool is_new = !all.counts.contains(name);
    if (is_new && all.counts.size() >= kMaxCounters) return Error{Code::Refused, "the partition is full"};

    const int64_t count = is_new ? 1 : all.counts.at(name) + 1;
    const Counters write{.version = {token, all.version.sequence + 1}, .counts = {{name, count}}};
    file_.append(write);
    const Result<> replicated = holders_->replicate([&](const witan::Holder& to) { return send_write(to, write); });
    if (!replicated) return Error{Code::Unknown, "the increment may or may not count: " + replicated.error().message};
    return std::to_string(count);
  }

  // At the primary: makes the caller a holder. The lock covers both steps, so that the caller misses no write between
  // the copy and the admission.
  Result<> on_catch_up(const std::string& caller, const Message& message) {
    const std::lock_guard lock(mutex_);
    if (!holders_) return Error{Code::Refused, "this replica is not the primary"};
    const Result<> copied = send(caller, message.storage, "copy", file_.all());
    if (!copied) return copied.error();
    return holders_->admit(message.line);
  }

  // At another replica: stores the next write. A confirmation stands for all earlier writes, so a gap is an error.
  Result<> on_write(const Message& message) {
    const std::lock_guard lock(mutex_);
    const Result<Counters> write = check(message);
    if (!write) return write.error();
    const Version last = file_.all().version;
    if (write->version != Version{last.token, last.sequence + 1}) return Error{Code::OutOfRange, "a copy is needed"};
    file_.append(*write);
    return {};
  }

  // At another replica: replaces all counters.
  Result<> on_copy(const Message& message) {
    const std::lock_guard lock(mutex_);
    const Result<Counters> copy = check(message);
    if (!copy) return copy.error();
    save_discarded(*copy);
    file_.replace(*copy);
    return {};
  }

 private:
  // Accepts data from now on.
  void go_online(const witan::DataTransition& transition) {
    const std::lock_guard lock(mutex_);
    // An operator has given this holder up, so the file may be the last one with some acknowledged writes.
    if (transition.held_epoch() > 0 && transition.held_epoch() < transition.epoch()) {
      set_aside(file_.all(), "the partition has begun a new epoch");
    }
    online_ = true;
  }

  // Asks the primary for a copy and the admission. Runs without the lock, because on_copy() needs the lock meanwhile.
  void catch_up(const witan::DataTransition& transition) const {
    // Without a primary, this replica is a holder already, or the first replica of the partition.
    const witan::Holder* primary = transition.primary();
    if (primary == nullptr) return;
    const Message message{partition_, host_.storage, transition.ticket()};
    const auto reply =
        host_.messenger.call(primary->id, "catch-up", message.text(), {kPrimaryWait, transition.stop_token()});
    // A failure needs no retry here, because the controller restarts a replica that is no holder.
    if (!reply) std::cerr << "partition " + std::to_string(partition_) + " is behind: " + reply.error().message + "\n";
  }

  // A restore of the cluster from a backup brings back the holders of that time, and this replica may have deleted its
  // data since then. After the error, the controller promotes another holder.
  Result<> check_not_dropped() {
    const std::lock_guard lock(mutex_);
    const Version version = file_.all().version;
    const bool was_dropped = version.token > 0 && version.sequence == 0;
    if (!was_dropped) return {};
    online_ = false;
    return Error{Code::Corrupt, "this holder has dropped its data; reset it when the partition has a primary"};
  }

  // Saves and reports the counts that a copy would lower. Normally these come from writes that a former primary never
  // acknowledged. After a restore of the cluster, the primary itself can be stale, and an operator needs the counts.
  void save_discarded(const Counters& copy) const {
    Counters discarded{.version = file_.all().version};
    for (const auto& [name, count] : file_.all().counts) {
      const auto copied = copy.counts.find(name);
      if (copied == copy.counts.end() || copied->second < count) discarded.counts[name] = count;
    }
    if (!discarded.counts.empty()) set_aside(discarded, "the primary lacks writes of this replica");
  }

  // Keeps counters for an operator, in a file that is named after their version.
  void set_aside(const Counters& counters, const std::string& reason) const {
    const std::string path = partition_path(host_.directory, partition_).string() + ".saved-" +
                             std::to_string(counters.version.token) + "-" + std::to_string(counters.version.sequence);
    if (!std::filesystem::exists(path)) replace_file(path, counters.line());
    std::cerr << reason + "; the counts are saved in " + path + "\n";
  }

  // Stores the token before the first write. From then on, check() rejects the former primary, which can therefore
  // acknowledge nothing: this holder does not confirm its writes, and its token no longer removes a holder.
  Result<> promote(witan::Revision token) {
    const std::lock_guard lock(mutex_);
    if (token <= file_.all().version.token) {
      return Error{Code::Refused, "the data is from a later primary, or from another cluster"};
    }
    file_.append({.version = {token, 1}});
    holders_.emplace(host_.placement, partition_, token);
    return {};
  }

  // The replica stays a holder, and gets the writes of the next primary.
  void demote(witan::TransitionReason reason) {
    const std::lock_guard lock(mutex_);
    if (reason == witan::TransitionReason::Assigned && file_.all().version.sequence == 1) share_promotion();
    holders_.reset();
  }

  // Without a write since the promotion, only this replica has the newest version, and would get the role back until
  // its successor has copied. Sending the copy now saves that detour, so a failure does no harm.
  void share_promotion() const {
    const Result<witan::PartitionData> data = holders_->read();
    if (!data) return;
    for (const witan::Holder& to : data->holders) {
      if (!to.primary && !to.state.empty()) std::ignore = send(to.id, to.storage, "copy", file_.all());
    }
  }

  // Only the reason Dropped permits a deletion. The token stays, so that former primaries are still rejected.
  void go_offline(witan::TransitionReason reason) {
    const std::lock_guard lock(mutex_);
    online_ = false;
    holders_.reset();
    if (reason == witan::TransitionReason::Dropped) file_.replace({.version = {file_.all().version.token, 0}});
  }

  // A holder needs a copy after a change of the primary, and after a write that was not acknowledged. A service with
  // more data would send the end of its log instead.
  Result<> send_write(const witan::Holder& to, const Counters& write) const {
    Result<> sent = send(to.id, to.storage, "write", write);
    if (!sent && sent.error().code == Code::OutOfRange) sent = send(to.id, to.storage, "copy", file_.all());
    return sent;
  }

  // Succeeds when the other replica has the counters on its disk.
  Result<> send(const std::string& id, const std::string& storage, const char* method, const Counters& counters) const {
    const Message message{partition_, storage, counters.line()};
    const auto reply = host_.messenger.call(id, method, message.text(), kReplicaWait);
    if (!reply) return reply.error();
    return {};
  }

  // Returns the counters of a primary's message, if this replica may store them.
  Result<Counters> check(const Message& message) const {
    if (!online_) return Error{Code::Refused, "the replica is offline"};
    // The holder is the directory, not the id: a participant on a new disk must not confirm for its old disk.
    if (message.storage != host_.storage) return Error{Code::Refused, "the participant has another storage now"};
    const std::optional<Counters> counters = Counters::parse(message.line);
    if (!counters) return Error{Code::Invalid, "the message has no counters"};
    // Rejects a former primary, and a message that the network has delayed.
    if (counters->version < file_.all().version) return Error{Code::Refused, "the replica has newer data"};
    return *counters;
  }

  const Host& host_;
  const int partition_;
  std::mutex mutex_;  // guards the fields below
  CounterFile file_;
  bool online_ = false;
  std::optional<witan::HolderSet> holders_;  // only at the primary
};

// Passes a call of another participant to the replica that the call names.
Result<std::string> dispatch(std::deque<Replica>& replicas, const witan::Request& request) {
  const Result<Message> message = Message::parse(request.body);
  if (!message) return message.error();
  Replica& replica = replicas[message->partition];
  Result<> done;
  if (request.method == "write") {
    done = replica.on_write(*message);
  } else if (request.method == "copy") {
    done = replica.on_copy(*message);
  } else {
    done = replica.on_catch_up(request.from, *message);
  }
  if (!done) return done.error();
  return "";
}

struct Options {
  std::string endpoints;
  witan::ClientOptions client;
  witan::MessengerOptions messenger;
  std::string directory;
  std::chrono::seconds ttl{};
};

Result<witan::Client> connect(const Options& options) {
  if (options.endpoints.ends_with(".context")) return witan::connect_with_context(options.endpoints);
  return witan::Client(options.endpoints, options.client);
}

Result<> run_participant(const witan::Client& client, const Options& options) {
  const std::stop_token stop = stop_on_signals();
  witan::keep_trying(client);  // a participant may be restarted while a quota is full
  const witan::Placement placement(client, kPlacement);
  // Creates the placement at the first start. Later starts keep an operator's settings.
  const auto ensured = placement.ensure({.partitions = kPartitions, .replicas = kReplicas},
                                        {.strict = true, .min_holders = kMinHolders});
  if (!ensured) return ensured.error();

  const witan::Session session(client, options.ttl);
  const witan::Messenger messenger(session, kGroup, options.messenger);
  const Host host{placement, messenger, options.directory, open_storage(options.directory, kPartitions)};
  std::deque<Replica> replicas;
  for (int partition = 0; partition < kPartitions; ++partition) replicas.emplace_back(host, partition);

  // The participant lets "add" through only at the primary. The other methods must also work during a transition.
  const auto print = [](const std::string& notice) { std::cerr << notice + "\n"; };
  const witan::Participant me(session, kPlacement, {.id = options.messenger.id, .on_notice = print});
  me.handle(messenger, "add", [&](const witan::PartitionRequest& request, witan::Role& role) {
    return replicas[role.partition()].add(request.keys.at(0), role.fencing_token());
  });
  for (const char* method : {"write", "copy", "catch-up"}) {
    messenger.handle(method, [&](const witan::Request& request) { return dispatch(replicas, request); });
  }

  Result<> ended;
  const auto joined = messenger.start(stop);
  if (joined) {
    const auto on_transition = [&](witan::DataTransition& t) { return replicas[t.partition()].change_state(t); };
    const auto read_version = [&](int partition) { return replicas[partition].version(); };
    ended = me.run_with_data(stop, on_transition, {.storage = host.storage, .read_version = read_version});
  } else if (!stop.stop_requested()) {
    ended = joined.error();
  }
  const Result<> left = messenger.leave(witan::Wait::kForever);  // waits for the handlers, which use the replicas
  return ended ? left : ended;
}

void run_client(const witan::Client& client, const Options& options) {
  const witan::Session session(client, options.ttl);
  const witan::Messenger messenger(session, kGroup, options.messenger);
  const witan::Router router(client, kPlacement);
  for (std::string name; std::getline(std::cin, name);) {
    // An increment is not idempotent, so the router repeats only the calls that certainly did not run.
    const auto reply = router.call(messenger, name, "add", "", kPrimaryWait);
    std::cout << name << ": " << (reply ? reply->body + " at " + reply->member : reply.error().message) << std::endl;
  }
}

std::optional<Options> parse_options(int argc, char** argv) {
  if (argc < 2 || argc % 2 != 0 || argv[1][0] == '-') return {};
  Options options;
  options.endpoints = argv[1];
  witan::ClientOptions& client = options.client;
  std::string ttl = "10";
  const std::map<std::string, std::string*> flags = {
      {"--id", &options.messenger.id}, {"--listen", &options.messenger.listen},
      {"--data", &options.directory},  {"--ttl", &ttl},
      {"--cacert", &client.cacert},    {"--cert", &client.cert},
      {"--key", &client.key},          {"--user", &client.user}};
  for (int i = 2; i < argc; i += 2) {
    if (!flags.contains(argv[i])) return {};
    *flags.at(argv[i]) = argv[i + 1];
  }
  int seconds = 0;
  std::istringstream(ttl) >> seconds;
  if (seconds < 1 || std::to_string(seconds) != ttl) return {};
  options.ttl = std::chrono::seconds(seconds);
  if (options.directory.empty()) options.directory = "shards-" + options.messenger.id;
  if (!client.cert.empty()) options.messenger.tls = {.cacert = client.cacert, .cert = client.cert, .key = client.key};
  return options;
}

int main(int argc, char** argv) {
  const std::optional<Options> options = parse_options(argc, argv);
  if (!options) {
    std::cerr << kUsage;
    return 2;
  }
  const Result<witan::Client> client = connect(*options);
  if (!client) {
    std::cerr << client.error().message << "\n";
    return 1;
  }
  if (options->messenger.id.empty()) {
    run_client(*client, *options);
    return 0;
  }
  const Result<> ended = run_participant(*client, *options);
  if (!ended) std::cerr << ended.error().message << "\n";
  return ended ? 0 : 1;
}
