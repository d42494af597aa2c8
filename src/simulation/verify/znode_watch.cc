#include "simulation/verify/znode_watch.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace witan::verify {
namespace {

using Type = ZnodeEvent::Type;
using EventKey = std::pair<Type, std::string>;

enum class Table : uint8_t { Data, Child };

struct Watch {
  int64_t since = 0;   // revision when the watch was set; later changes fire it
  bool doubt = false;  // SetWatches is not answered yet, so the server may or may not have checked the watch
  bool exist = false;  // in doubt: an exist watch, which fires when its znode is created
  bool fired = false;  // in doubt: an event came that this watch may have caused
};

Type type_of(ZnodeNews::Kind kind) {
  switch (kind) {
    case ZnodeNews::Kind::Created: return Type::Created;
    case ZnodeNews::Kind::Deleted: return Type::Deleted;
    case ZnodeNews::Kind::Changed: break;
  }
  return Type::DataChanged;
}

class ZnodeWatchChecker {
 public:
  ZnodeWatchChecker(const Znodes& znodes, const SessionHistory& session, const SessionConnection& connection,
                    Findings& findings)
      : znodes_(znodes), session_(session), connection_(connection), findings_(findings) {}

  void run() {
    size_t replies = 0;
    note_sent(0);
    for (const auto& received : connection_.received) {
      if (const auto* event = std::get_if<ZnodeEvent>(&received)) {
        receive(*event);
      } else if (replies < connection_.requests.size()) {
        answer(connection_.requests[replies], std::get<ZnodeReply>(received));
        note_sent(++replies);
      }
    }
  }

 private:
  // ---- Registration -----------------------------------------------------------------------------

  // The watches of a SetWatches request can fire before the request is answered, so they are recorded when it is next
  // in line.
  void note_sent(size_t next) {
    if (next >= connection_.requests.size()) return;
    const ZnodeRequest& request = connection_.requests[next];
    if (request.kind != ZnodeRequest::Kind::SetWatches) return;
    const Rewatch& again = request.rewatch;
    const auto doubt = [&](const std::vector<std::string>& paths, Table table, bool exist) {
      for (const std::string& path : paths) {
        once_[{path, table}] = {.since = again.relative, .doubt = true, .exist = exist};
      }
    };
    doubt(again.data, Table::Data, false);
    doubt(again.exist, Table::Data, true);
    doubt(again.child, Table::Child, false);
    for (const std::string& path : again.persistent) persistent_[path] = {.since = again.relative, .doubt = true};
    for (const std::string& path : again.recursive) recursive_[path] = {.since = again.relative, .doubt = true};
    done_ = std::min(done_ == 0 ? again.relative : done_, again.relative);
  }

  void answer(const ZnodeRequest& request, const ZnodeReply& reply) {
    if (request.kind == ZnodeRequest::Kind::SetWatches && reply.error == ZnodeError::Ok) settle(request, reply);
    if (reply.zxid > 0) require_through(reply.zxid, describe(request) + " " + describe(reply));
    const bool found = reply.error == ZnodeError::Ok;
    switch (request.kind) {
      case ZnodeRequest::Kind::Exists:
        if (request.watch && (found || reply.error == ZnodeError::NoNode)) set(request.path, Table::Data, reply.zxid);
        break;
      case ZnodeRequest::Kind::Data:
        if (request.watch && found) set(request.path, Table::Data, reply.zxid);
        break;
      case ZnodeRequest::Kind::Children:
        if (request.watch && found) set(request.path, Table::Child, reply.zxid);
        break;
      case ZnodeRequest::Kind::AddWatch: {
        if (!found) break;
        Watch& watch = (request.recursive ? recursive_ : persistent_)[request.path];
        if (watch.since == 0) watch.since = reply.zxid;
        break;
      }
      default: break;
    }
  }

  void set(const std::string& path, Table table, int64_t zxid) { once_[{path, table}] = {.since = zxid}; }

  // The server has now checked the watches of the request. They fire for changes after some state that is not newer
  // than the reply.
  void settle(const ZnodeRequest& request, const ZnodeReply& reply) {
    const int64_t now = std::min(reply.zxid, znodes_.revision());
    const int64_t relative = request.rewatch.relative;
    for (auto it = once_.begin(); it != once_.end();) {
      auto& [key, watch] = *it;
      if (!std::exchange(watch.doubt, false)) {
        ++it;
        continue;
      }
      watch.since = now;
      const auto& [path, table] = key;
      const Znode* znode = now >= 1 ? znodes_.find(path, now) : nullptr;
      const bool due = watch.exist             ? znode != nullptr
                       : znode == nullptr      ? true
                       : table == Table::Child ? znode->stat.pzxid > relative
                                               : znode->stat.mzxid > relative;
      if (watch.fired) {
        it = once_.erase(it);
      } else if (due) {
        report("watch-again", fmt::format("{} has changed since {}, but no event came", path, relative),
               {describe(request), describe(reply)});
        it = once_.erase(it);
      } else {
        ++it;
      }
    }
    // If the missed revisions are compacted, the server cannot send their events.
    const bool lost = znodes_.truth().compacted_by(reply.at) >= relative;
    for (auto* watches : {&persistent_, &recursive_}) {
      for (auto& [path, watch] : *watches) {
        if (!std::exchange(watch.doubt, false) || !lost) continue;
        watch.since = now;
      }
    }
  }

  // ---- Firing -------------------------------------------------------------------------------------

  static bool armed(const Watch* watch, int64_t revision, bool doubtful) {
    return watch != nullptr && watch->since < revision && (doubtful || !watch->doubt);
  }
  const Watch* once(const std::string& path, Table table) const {
    const auto found = once_.find({path, table});
    return found == once_.end() ? nullptr : &found->second;
  }
  static const Watch* find_watch(const std::map<std::string, Watch>& watches, const std::string& path) {
    const auto found = watches.find(path);
    return found == watches.end() ? nullptr : &found->second;
  }
  bool recursively(std::string_view path, int64_t revision, bool doubtful) const {
    for (;; path = parent_of(path)) {
      if (armed(find_watch(recursive_, std::string(path)), revision, doubtful)) return true;
      if (path == "/") return false;
    }
  }

  // Events that the revision causes on this connection, with their number. `doubtful` includes watches in doubt. A
  // one-shot watch fires only for the first of several changed children.
  std::map<EventKey, int> due(int64_t revision, bool doubtful) const {
    std::map<EventKey, int> out;
    const auto fires = [&](const Watch* watch) { return armed(watch, revision, doubtful); };
    for (const ZnodeNews& news : znodes_.news(revision)) {
      const Type type = type_of(news.kind);
      if (fires(find_watch(persistent_, news.path)) || recursively(news.path, revision, doubtful)) {
        ++out[{type, news.path}];
      }
      if (fires(once(news.path, Table::Data))) out.try_emplace({type, news.path}, 1);
      if (type == Type::DataChanged) continue;
      if (type == Type::Deleted && fires(once(news.path, Table::Child))) out.try_emplace({type, news.path}, 1);
      const std::string parent(parent_of(news.path));
      if (fires(find_watch(persistent_, parent))) ++out[{Type::ChildrenChanged, parent}];
      if (fires(once(parent, Table::Child))) out.try_emplace({Type::ChildrenChanged, parent}, 1);
    }
    return out;
  }
  int times_received(int64_t revision, const EventKey& key) const {
    const auto found = received_.find({revision, key.first, key.second});
    return found == received_.end() ? 0 : found->second;
  }

  void require_through(int64_t zxid, const std::string& because) {
    zxid = std::min(zxid, znodes_.revision());
    if (once_.empty() && persistent_.empty() && recursive_.empty()) done_ = std::max(done_, zxid);
    for (; done_ < zxid; ++done_) {
      const int64_t revision = done_ + 1;
      if (revision < 2) continue;
      for (const auto& [key, times] : due(revision, false)) {
        if (times_received(revision, key) >= times) continue;
        const ZnodeEvent missed{.type = key.first, .path = key.second, .zxid = revision};
        report("watch-missed", fmt::format("revision {} changed {}, but no event came", revision, key.second),
               {describe(missed), "before: " + because});
        fire(key);
      }
    }
  }

  void receive(const ZnodeEvent& event) {
    const EventKey key{event.type, event.path};
    if (event.zxid <= 0) return receive_from_set_watches(event);
    require_through(event.zxid - 1, describe(event));
    const int received = times_received(event.zxid, key);
    const auto possible = event.zxid > znodes_.revision() ? std::map<EventKey, int>() : due(event.zxid, true);
    const auto found = possible.find(key);
    if (found == possible.end() || received >= found->second) {
      std::vector<std::string> window{describe(event)};
      if (znodes_.truth().has(event.zxid)) {
        for (const Change& change : znodes_.truth().changes(event.zxid)) {
          window.push_back("changed " + describe(change));
        }
      }
      if (received > 0) return report("watch-twice", "an event comes a second time", std::move(window));
      return report("watch-invented", "an event without a watch for it", std::move(window));
    }
    ++received_[{event.zxid, event.type, event.path}];
    fire(key);
  }

  // Handles an event of SetWatches. The server checks each watch separately against the present znode, so a deleted
  // znode causes one event for its data watch and one for its child watch.
  void receive_from_set_watches(const ZnodeEvent& event) {
    const auto in_doubt = [&](Table table) {
      const Watch* watch = once(event.path, table);
      return watch != nullptr && watch->doubt;
    };
    const bool of_children =
        event.type == Type::ChildrenChanged || (event.type == Type::Deleted && !in_doubt(Table::Data));
    const Table table = of_children ? Table::Child : Table::Data;
    if (!in_doubt(table)) return report("watch-invented", "an event without a watch for it", {describe(event)});
    once_.erase({event.path, table});
  }

  // Removes the one-shot watches that the event fires. A watch in doubt stays, because SetWatches may send a second
  // event for it.
  void fire(const EventKey& key) {
    const auto fire_once = [&](Table table) {
      const auto found = once_.find({key.second, table});
      if (found == once_.end()) return;
      if (found->second.doubt) {
        found->second.fired = true;
      } else {
        once_.erase(found);
      }
    };
    if (key.first == Type::ChildrenChanged || key.first == Type::Deleted) fire_once(Table::Child);
    if (key.first != Type::ChildrenChanged) fire_once(Table::Data);
  }

  // Adds the start of the connection and its watch requests to the window.
  void report(std::string rule, const std::string& what, std::vector<std::string> window) {
    window.push_back(fmt::format("connected at {} with zxid {}; all events up to {} have come",
                                 verify::describe(connection_.asked), connection_.last_zxid, done_));
    for (const ZnodeRequest& request : connection_.requests) {
      const bool sets = request.watch || request.kind == ZnodeRequest::Kind::SetWatches ||
                        request.kind == ZnodeRequest::Kind::AddWatch;
      if (sets) window.push_back("requested " + describe(request));
    }
    findings_.add(std::move(rule),
                  fmt::format("{} ({:#x}) at m{}: {}", session_.name, static_cast<uint64_t>(session_.id),
                              connection_.member, what),
                  std::move(window));
  }

  const Znodes& znodes_;
  const SessionHistory& session_;
  const SessionConnection& connection_;
  Findings& findings_;
  std::map<std::pair<std::string, Table>, Watch> once_;
  std::map<std::string, Watch> persistent_;
  std::map<std::string, Watch> recursive_;
  int64_t done_ = 0;                                                // all events up to this revision have come
  std::map<std::tuple<int64_t, Type, std::string>, int> received_;  // number of times each event came
};

}  // namespace

std::vector<Violation> check_znode_watches(const Znodes& znodes, const SessionHistory& session) {
  Findings findings;
  for (const SessionConnection& connection : session.connections) {
    ZnodeWatchChecker(znodes, session, connection, findings).run();
  }
  return findings.take();
}

}  // namespace witan::verify
