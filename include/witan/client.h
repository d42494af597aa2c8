// Client: reads, writes and watches keys of a cluster that speaks etcd's v3 API.
//
//   witan::Client client("127.0.0.1:2379");
//   if (auto schema = client.get("/schema")) use(schema->value);
//   if (auto put = client.put("/schema", "42"); !put) complain(put.error().message);
//
// The following holds for all classes of the library:
//
// Results. Functions return a value or an Error and throw nothing. Code::Timeout and Code::Unknown mean that a change
// may or may not have been done; every other code means that it was certainly not done. The library repeats a request
// only if that cannot do it twice.
//
// Blocking. Constructors and destructors do not wait. A call that waits for servers ends after ClientOptions::timeout
// at the latest. A call that waits for other programs takes a Wait.
//
// Threads. All functions may be called from any thread, also several at once on one object. Only destruction, move and
// assignment of an object need exclusive access. Callbacks run one after another on a thread of the client. They may
// block and may call the library, but later callbacks wait for them. An exception of a handler fails its work,
// and that of a callback is printed; docs/reference/callbacks.md has all rules.
//
// Lifetime. Objects are handles that keep alive what they need, so they can be destroyed in any order. What a
// destructor starts, such as the release of a lock, goes on in the background. The objects that a callback owns are
// destroyed on the thread of the callbacks, so their destructors may call the library.
//
// Exit. A return from main(), exit() and quick_exit() end all sessions, also those of globals and of objects that are
// never destroyed. The exit waits for the servers, for a second at most, and for the running callbacks of destroyed
// clients. A client with TLS can end before the destructors of older globals run; its calls then fail with Unavailable.
//
// Fork. The threads of a client do not exist in a forked child. There every call fails with Code::Unavailable, and
// destructors send nothing. A child keeps no socket of its parent, and needs a client of its own.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "witan/callable.h"
#include "witan/export.h"
#include "witan/result.h"

namespace witan {

class Session;

namespace library {
struct Access;
class Engine;
struct TransactionState;
struct WatchState;
}  // namespace library

// A revision of the store. Each change of any key in the cluster has a higher one than all changes before.
using Revision = int64_t;

struct Entry {
  std::string key;
  std::string value;
  Revision create_revision = 0;  // of the change that created the key
  Revision mod_revision = 0;     // of the last change of the key
  int64_t version = 0;           // 1 at creation, incremented by every put

  friend bool operator==(const Entry&, const Entry&) = default;
};

struct Listing {
  std::vector<Entry> entries;  // in the order of their keys
  Revision revision = 0;       // of the store that was read. A watch that starts at revision + 1 misses nothing
};

struct PageQuery {
  std::string prefix{};
  std::string after{};    // the last key of the previous page; empty: the first page
  int64_t limit = 1000;   // keys; at least 1
  Revision revision = 0;  // that of the first page makes all pages one state; 0: the latest
};

struct Page {
  std::vector<Entry> entries;  // in the order of their keys
  Revision revision = 0;       // of the store that was read
  bool more = false;           // further keys follow
};

struct WatchQuery {
  std::string key{};
  bool is_prefix = false;
  Revision start = 0;     // the first revision; 0: from now on
  bool previous = false;  // fills Change::previous
};

// One changed key.
struct Change {
  Entry entry;  // of a deletion: only key and mod_revision are set
  bool deleted = false;
  std::optional<Entry> previous{};  // with WatchQuery::previous, unless the key is new or its history is compacted
  bool ends_revision = false;       // in a watch: its keys have no further change in this revision
};

struct Changes {
  std::vector<Change> changes;  // in the order of their revisions
  Revision revision = 0;        // all changes up to this revision have been delivered
};

template <class T>
using Callback = Callable<void(Result<T>)>;

// Changes of several keys at once, if all conditions hold. Made by Client::transaction() or Lock::transaction().
// Servers accept 128 conditions, 128 changes and 1.5 MiB by default. A holding takes one of the conditions.
//
//   client.transaction().if_unchanged(*schema).put("/schema", "43").erase("/migrating").commit();
class WITAN_API Transaction {
 public:
  ~Transaction();
  Transaction(Transaction&&) noexcept;
  Transaction& operator=(Transaction&&) noexcept;

  // Conditions
  Transaction& if_unchanged(const Entry& entry);  // the key was neither changed nor deleted since `entry` was read
  Transaction& if_value(std::string key, std::string value);
  Transaction& if_exists(std::string key);
  Transaction& if_absent(std::string key);

  // Changes. A transaction can change a key only once.
  Transaction& put(std::string key, std::string value);
  Transaction& put(std::string key, std::string value, const Session& session);  // see Client::put()
  Transaction& erase(std::string key);
  Transaction& erase_all(std::string prefix);

  // Makes all changes in one revision, which is the result. Errors: Refused if a condition does not hold, or if the
  // lock that made the transaction is lost, which is_lost() tells; Invalid above the limits. The transaction keeps its
  // contents and can be committed again.
  Result<Revision> commit();
  void commit(Callback<Revision> done);

 private:
  friend class Client;
  friend class Holding;
  friend struct library::Access;
  explicit Transaction(std::unique_ptr<library::TransactionState> state);

  std::unique_ptr<library::TransactionState> state_;
};

// A subscription to changes. The destructor ends it: a callback that is running continues, but no other one begins.
class WITAN_API Watch {
 public:
  Watch() = default;  // watches nothing
  ~Watch();
  Watch(Watch&&) noexcept;
  Watch& operator=(Watch&&) noexcept;

 private:
  friend class Client;
  friend class Election;
  friend struct library::Access;
  explicit Watch(std::shared_ptr<library::WatchState> state);

  std::shared_ptr<library::WatchState> state_;
};

struct ClientOptions {
  std::chrono::nanoseconds timeout = std::chrono::seconds(5);  // for each request, with all its retries

  // The same as etcdctl's options of these names. The constructor reads the files, which are in PEM format.
  std::string cacert{};  // file: the authorities that sign the certificates of servers; empty: those of the system
  std::string cert{};    // file: the certificate of this client, if the servers demand one
  std::string key{};     // file: the private key of `cert`
  std::string user{};    // "name:password"
};

class WITAN_API Client {
 public:
  // `endpoints` are the addresses of one or more members, such as "a:2379, b:2379". The client connects when a call
  // needs a connection, and goes to another member when one does not answer.
  //
  // Addresses that begin with "https://" are reached through TLS, those that begin with "http://" without it. The
  // others use TLS if one of the files in `options` is set. A server must prove with its certificate that it has the
  // host name or the IP address by which it is reached. If the addresses or the options are wrong, every call fails
  // with Code::Invalid; if the process has no free descriptors or threads for the client, with Code::Exhausted.
  explicit Client(const std::string& endpoints, ClientOptions options = {});

  // Reads see all changes that were acknowledged before, by any client. Errors: NotFound if the key does not exist.
  Result<Entry> get(std::string key) const;
  void get(std::string key, Callback<Entry> done) const;

  // Returns all keys that start with `prefix`, read at one revision, however many they are. Errors: OutOfRange if the
  // cluster compacted its history several times during the call.
  Result<Listing> list(std::string prefix) const;
  void list(std::string prefix, Callback<Listing> done) const;

  // Returns `limit` keys, or fewer at the end of the range. Errors: OutOfRange if the revision was compacted.
  Result<Page> list_page(PageQuery query) const;
  void list_page(PageQuery query, Callback<Page> done) const;

  // Returns the revision of the change.
  Result<Revision> put(std::string key, std::string value) const;
  void put(std::string key, std::string value, Callback<Revision> done) const;

  // Puts a key that exists only as long as the present lease of `session`: the cluster deletes the key when the session
  // ends or loses that lease. A later put without the session makes the key permanent. If the session has no lease yet,
  // the call waits for one. Errors: Unavailable if the session gets none; Invalid if it belongs to another Client.
  Result<Revision> put(std::string key, std::string value, const Session& session) const;
  void put(std::string key, std::string value, const Session& session, Callback<Revision> done) const;

  // Deletes the key. Returns whether the key existed.
  Result<bool> erase(std::string key) const;
  void erase(std::string key, Callback<bool> done) const;

  // As put(), but returns the key as it was before; nothing if the key is new.
  Result<std::optional<Entry>> swap(std::string key, std::string value) const;
  void swap(std::string key, std::string value, Callback<std::optional<Entry>> done) const;
  // As erase(), but returns the deleted key. Only one of several callers gets the key.
  Result<std::optional<Entry>> pop(std::string key) const;
  void pop(std::string key, Callback<std::optional<Entry>> done) const;

  Transaction transaction() const;

  // Calls `on_changes` with all changes of keys that start with `prefix`, from the revision `start` on; 0: from now on.
  // Delivers each change once, in order, over any number of reconnects. An error is the last call: OutOfRange if the
  // history from the next revision on was compacted or the cluster was restored, so the keys must be listed again.
  //
  // "From now on" includes every later write of this Client.
  // The first call has no changes. It tells that a server has accepted the watch, and the revision after which the
  // watch begins.
  [[nodiscard]] Watch watch(std::string prefix, Callback<Changes> on_changes, Revision start = 0) const;
  // The same for a single key, or with the previous values.
  [[nodiscard]] Watch watch(const WatchQuery& query, Callback<Changes> on_changes) const;

 private:
  friend class Cache;
  friend class Group;
  friend class Registry;
  friend class Session;
  friend struct library::Access;
  std::shared_ptr<library::Engine> engine_;
};

}  // namespace witan
