// Messenger: the programs of a group call each other directly, and receive broadcasts in one order.
//
//   witan::Messenger node(session, "/groups/search", {.id = "s1"});
//   node.handle("query", [](const witan::Request& request) { return search(request.body); });
//   node.start(5s);                                       // listens, then joins
//   auto one = node.call("s2", "query", "cats", 100ms);   // also: witan::To::any(), witan::To::key("cats")
//   auto all = node.gather("query", "cats", 100ms);       // the replies, and the members that gave none
//   node.broadcast("flush", "index-7");                   // to every member, in one order
//
// Calls are gRPC. Without MessengerOptions::tls, everyone who can reach the port of a member can call its methods.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "witan/callable.h"
#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"

namespace witan {

namespace library {
class MessengerState;
class ResponderState;
}  // namespace library

// Ids, methods and topics are UTF-8 of 1 to 255 bytes. Larger bodies than these fail with Code::Invalid.
inline constexpr size_t kMaxCallBody = 4'000'000;  // of a request or reply
inline constexpr size_t kMaxBroadcastBody = size_t{256} << 10;

// Your own certificates for the calls of a group, in PEM format. Either all programs have them, or none. Both ends of
// a connection must have a certificate of the authorities, with any name. New connections use changed files.
struct MessengerTls {
  std::string cacert = {};  // the authorities; this and the next two must be set together
  std::string cert = {};
  std::string key = {};
  std::string crl = {};  // revocation lists; empty: none
};

// The fields matter for start() only, except for `tls`.
struct MessengerOptions {
  std::string id = {};  // stays the same when the program restarts
  // "host:port"; port 0: any free port. Default: any free port of this machine's address towards the cluster.
  std::string listen = {};
  // "host" or "host:port" by which others reach this program. Default: `listen`, or for 0.0.0.0 the only IPv4 address
  // of the machine, or else its address towards the cluster.
  std::string advertise = {};
  std::string data = {};                  // anything that others need to know; at most 64 KiB
  size_t concurrency = 8;                 // calls of one method that run at once, each on a thread
  size_t queue_bytes = size_t{16} << 20;  // of the unanswered calls of one method. Further calls are refused
  MessengerTls tls = {};                  // with unusable files, all functions fail with Code::Invalid
  // If the client uses TLS or a password, calls are encrypted, and only programs that may read the group can call this
  // member. With this option and without `tls`, the member answers everybody who reaches its port, in plain text.
  bool insecure = false;
};

// A member of the group.
struct Peer {
  std::string id;
  Revision incarnation = 0;  // the revision of its join; differs for each join
  std::string address;
  std::string data;

  friend bool operator==(const Peer&, const Peer&) = default;
};

// ---- Serving ------------------------------------------------------------------------------------

struct Request {
  std::string method;
  std::string body;
  std::string from;  // the id that the caller has stated; empty if it has none
  std::chrono::steady_clock::time_point deadline;
  // Asked to stop when the caller no longer waits. As with Holding::stop_token(), a std::stop_callback must be short.
  std::stop_token stop_token;
};

// Returns the body of the reply, or an error, whose code and message the caller gets. After an exception the caller
// gets Code::Unknown. Handlers run on threads of the messenger, several at once. They may block and call the library.
using Handler = Callable<Result<std::string>(const Request&)>;

// Answers one call, at any time and on any thread. Only the first answer counts. If all copies are destroyed without an
// answer, the caller gets Code::Unknown.
class WITAN_API Responder {
 public:
  void operator()(Result<std::string> reply) const;

 private:
  friend class library::ResponderState;
  explicit Responder(std::shared_ptr<library::ResponderState> state) : state_(std::move(state)) {}

  std::shared_ptr<library::ResponderState> state_;
};
using DeferredHandler = Callable<void(const Request&, Responder)>;

// ---- Calling ------------------------------------------------------------------------------------

// The addressee of a call.
struct To {
  enum class Kind : uint8_t { Member, Any, Key };

  // The member with this id.
  To(std::string id) : name(std::move(id)) {}  // NOLINT(google-explicit-constructor): call("s2", ...)
  To(const char* id) : name(id) {}             // NOLINT(google-explicit-constructor): likewise
  // A member with few unanswered calls of this messenger. Members that were overloaded, late or unreachable in the last
  // second are avoided.
  static To any() { return with(Kind::Any, {}); }
  // The member that peer_for() names. If that member refuses or is unreachable, the next one in the order of the key.
  static To key(std::string key) { return with(Kind::Key, std::move(key)); }

  Kind kind = Kind::Member;
  std::string name;      // the id or the key
  bool repeats = false;  // see idempotent()

  // Marks the call as one that may run more than once, so that it is sent again after a broken connection, and a
  // second after its member has left the view.
  To idempotent() const {
    To marked = *this;
    marked.repeats = true;
    return marked;
  }

 private:
  static To with(Kind kind, std::string name) {
    To to(std::move(name));
    to.kind = kind;
    return to;
  }
};

// The member for a key; null if there are no members. Depends only on the key and the ids. A key moves only from a
// member that leaves, or to a member that joins.
WITAN_API const Peer* peer_for(const std::vector<Peer>& members, std::string_view key);

struct Reply {
  std::string member;  // its id
  std::string body;
};

// The replies that a call to many members needs. With All, First and Quorum, the result is known as soon as there are
// enough replies, or an error as soon as there cannot be enough. The other calls continue until the Wait's limit.
enum class Need : uint8_t {
  Partial,  // waits for all members until the Wait ends, and returns what has arrived
  All,
  First,
  Quorum,  // more than half
};

struct Gathered {
  std::vector<Reply> replies;            // in the order of their arrival
  std::map<std::string, Error> missing;  // by id: the other members
};

// ---- Events -------------------------------------------------------------------------------------

struct GroupEvent {
  enum class Kind : uint8_t {
    View,  // the first event
    Joined,
    Left,
    Broadcast,
    Gap,  // events up to `revision` may be missing
  };

  Kind kind = Kind::View;
  Revision revision = 0;      // several events can have the same revision
  std::vector<Peer> members;  // View, Gap: all members, by id. Joined, Left: the one member
  std::string from;           // Broadcast: the id of the sender; empty if it has none
  std::string topic;          // Broadcast
  std::string body;           // Broadcast
};

// A messenger follows the members of its group, and can call them and broadcast. After start() it is a member itself,
// and appears in the views of a Group of the same name. Calls use the last known view, so they go on while no server
// answers. A member whose session loses its lease continues to answer, and joins again with the next lease.
//
// Errors of calls. A call runs at most once unless it is marked as idempotent.
//   NotFound     the view has no such member, even after half a second; or the member has no such method
//   Unavailable  the member is unreachable or leaves; or no server has answered yet
//   Exhausted    the member is overloaded; or this messenger has 256 MiB of unanswered calls
//   Invalid      a name or the body breaks a limit
//   Timeout      the Wait ended; the call may have run
//   Unknown      the connection broke, or the handler threw; the call may have run
//   any code     the handler returned this error. The message begins with "member <id> failed: "
class WITAN_API Messenger {
 public:
  // Nothing else may be stored below "<group>/" and "<group>.~v1/". One session can be one member of a group.
  Messenger(const Session& session, const std::string& group, MessengerOptions options = {});
  // Leaves in the background. Running handlers continue, but no other one begins: call leave() before destroying what
  // the handlers use. Unanswered calls of this messenger end with Code::Timeout.
  ~Messenger();
  Messenger(Messenger&&) noexcept;
  Messenger& operator=(Messenger&&) noexcept;

  // Sets the handler of a method for later calls. The method "*" gets the calls of all methods without a handler.
  void handle(const std::string& method, Handler handler) const;
  void handle(const std::string& method, DeferredHandler handler) const;

  // Listens and joins. Waits while another program has the id. After an error the program is no member, and may call
  // start() again. Errors: Timeout with the obstacle; Io if the port is taken; Invalid for wrong options; Refused if
  // the messenger is started already, or a key without a lease is in the way.
  Result<Peer> start(const Wait& wait = Wait::kForever) const;
  void start(const Wait& wait, Callback<Peer> done) const;
  // Takes this program out of the view, then closes the port and finishes the calls that it has accepted. If no server
  // answers, the port closes after two seconds. Errors: Timeout; the leaving then continues in the background.
  // A handler must use the form with a callback, because its own call is among those to finish.
  Result<> leave(const Wait& wait) const;
  void leave(const Wait& wait, Callback<void> done) const;

  // Returns the members by id, as soon as a view with at least `count` members is known. Errors: Timeout; Unavailable
  // if no server has answered yet.
  Result<std::vector<Peer>> members(const Wait& wait, size_t count = 0) const;
  void members(const Wait& wait, size_t count, Callback<std::vector<Peer>> done) const;

  // The limit of `wait` travels with the call, as its deadline.
  Result<Reply> call(To to, std::string method, std::string body, const Wait& wait) const;
  void call(To to, std::string method, std::string body, const Wait& wait, Callback<Reply> done) const;

  // Calls all members, also this program if it is one. Errors: NotFound if there are no members. With too few replies:
  // Timeout or Unknown if a call may have run; the message names the first failure.
  Result<Gathered> gather(std::string method, std::string body, const Wait& wait, Need need = Need::All) const;
  void gather(std::string method, std::string body, const Wait& wait, Need need, Callback<Gathered> done) const;
  // As gather(), but calls only the members whose ids are in `bodies`, each with its own body.
  Result<Gathered> scatter(std::string method, std::map<std::string, std::string> bodies, const Wait& wait,
                           Need need = Need::All) const;
  void scatter(std::string method, std::map<std::string, std::string> bodies, const Wait& wait, Need need,
               Callback<Gathered> done) const;

  // Writes a message to the cluster, and returns its revision. All subscribers get it once. The successful broadcasts
  // of one messenger keep their order. Errors: Unknown if it may still be delivered; Exhausted if 16 MiB wait to be
  // sent.
  Result<Revision> broadcast(std::string topic, std::string body) const;
  void broadcast(std::string topic, std::string body, Callback<Revision> done) const;

  // Calls `on_event` with the view, and then with each join, leave and broadcast, in the same order in all programs.
  // Subscribe before start() to get everything from this program's join on. A Gap replaces events if the cluster has
  // compacted them or was restored, or if 16 MiB of events waited for the callback. An error is the last call.
  [[nodiscard]] Watch subscribe(Callback<GroupEvent> on_event) const;

 private:
  friend struct library::Access;
  std::unique_ptr<library::MessengerState> state_;
};

}  // namespace witan
