#include "simulation/verify/session.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "simulation/verify/lease.h"

namespace witan::verify {
namespace {

using Kind = ZnodeRequest::Kind;

bool is_write(const ZnodeRequest& request) { return request.kind == Kind::Write || request.kind == Kind::Multi; }
bool is_read(const ZnodeRequest& request) {
  return request.kind == Kind::Exists || request.kind == Kind::Data || request.kind == Kind::Children;
}

// A request with its reply and its log entry.
struct Exchange {
  size_t connection = 0;
  const ZnodeRequest* request = nullptr;
  const ZnodeReply* reply = nullptr;    // null: no reply came
  int64_t known = 0;                    // newest zxid received before the request was sent
  const SessionEntry* entry = nullptr;  // for a write that is in the log
};

bool succeeded(const Exchange& exchange) {
  return exchange.reply != nullptr && exchange.reply->error == ZnodeError::Ok &&
         std::ranges::all_of(exchange.reply->items,
                             [](const ZnodeReply::Item& item) { return item.error == ZnodeError::Ok; });
}

class SessionChecker {
 public:
  SessionChecker(const Znodes& znodes, const std::vector<SessionEntry>& log, const SessionHistory& session,
                 const SessionRules& rules)
      : znodes_(znodes), session_(session), rules_(rules) {
    for (const SessionEntry& entry : log) {
      if (entry.session == session.id && session.id != 0) add_entry(entry);
    }
  }

  std::vector<Violation> run() {
    collect_exchanges();
    if (match()) {
      for (size_t i = 0; i < exchanges_.size(); ++i) {
        if (exchanges_[i].reply == nullptr) continue;
        if (is_write(*exchanges_[i].request)) check_write(exchanges_[i]);
        if (is_read(*exchanges_[i].request)) check_read(i);
      }
    }
    check_lifetime();
    return findings_.take();
  }

 private:
  // Collects the session's log entries. Writes of an old generation are skipped, because they have no effect and may
  // come at any position.
  void add_entry(const SessionEntry& entry) {
    switch (entry.what) {
      case SessionEntry::What::Open:
      case SessionEntry::What::Attach:
        generation_ = entry.generation;
        generation_begins_[generation_] = entry.when;
        break;
      case SessionEntry::What::Write:
        if (entry.generation == generation_) entries_.push_back(&entry);
        break;
      case SessionEntry::What::End:
        if (!entry.ended || ended_) break;
        ended_ = entry.when;
        [[fallthrough]];
      case SessionEntry::What::Cleanup:
        if (entry.unfinished == 0 && !emptied_) emptied_ = entry.when;
    }
  }

  // ---- Received zxids ---------------------------------------------------------------------------

  void collect_exchanges() {
    for (size_t c = 0; c < session_.connections.size(); ++c) {
      const SessionConnection& connection = session_.connections[c];
      size_t replies = 0;
      for (const auto& received : connection.received) {
        if (const auto* event = std::get_if<ZnodeEvent>(&received)) {
          // After SetWatches, the server repeats events for persistent watches from the client's zxid on, also events
          // that the client has already received.
          const bool repeated = replies < connection.requests.size() &&
                                connection.requests[replies].kind == Kind::SetWatches &&
                                event->zxid > connection.requests[replies].rewatch.relative;
          receive(event->zxid, event->at, [&] { return describe(*event); }, repeated);
          continue;
        }
        const auto& reply = std::get<ZnodeReply>(received);
        if (replies >= connection.requests.size()) {
          findings_.add("session-order", label() + "a reply without a request", {describe(reply)});
          continue;
        }
        const ZnodeRequest& request = connection.requests[replies++];
        exchanges_.push_back({.connection = c, .request = &request, .reply = &reply, .known = known_by(request.sent)});
        receive(reply.zxid, reply.at, [&] { return describe(request) + " " + describe(reply); });
      }
      for (; replies < connection.requests.size(); ++replies) {
        exchanges_.push_back({.connection = c, .request = &connection.requests[replies]});
      }
    }
  }

  template <class Text>
  void receive(int64_t zxid, Instant at, Text text, bool repeated = false) {
    if (zxid <= 0) return;
    if (zxid < known_ && !repeated) {
      findings_.add("zxid", fmt::format("{}received zxid {} after {}", label(), zxid, known_), {text()});
    }
    if (zxid > znodes_.truth().revision_by(at)) {
      findings_.add("zxid", fmt::format("{}received zxid {} before any member applied it", label(), zxid), {text()});
    }
    known_ = std::max(known_, zxid);
    known_history_.emplace_back(at, known_);
  }

  int64_t known_by(Instant now) const {
    const auto end = std::partition_point(known_history_.begin(), known_history_.end(),
                                          [now](const auto& known) { return known.first <= now; });
    return end == known_history_.begin() ? 0 : std::prev(end)->second;
  }

  // ---- Writes and the log -------------------------------------------------------------------------

  bool fits(const Exchange& exchange, const SessionEntry& entry) const {
    if (exchange.request->ops != entry.ops || entry.when < exchange.request->sent) return false;
    // Two equal writes are told apart by the generation of their connection.
    const SessionConnection& connection = session_.connections[exchange.connection];
    const Instant begun = generation_begins_.at(entry.generation);
    if (begun < connection.asked || begun > connection.answered) return false;
    if (exchange.reply == nullptr) return true;
    const ZnodeReply& reply = *exchange.reply;
    return entry.when <= reply.at && succeeded(exchange) == entry.changed && entry.after <= reply.zxid;
  }

  // Index of the first write of a later connection; writes_.size() if there is none. Nothing if a write from `position`
  // on was answered on this connection.
  std::optional<size_t> leave_connection(size_t position) const {
    const size_t connection = writes_[position]->connection;
    for (; position < writes_.size() && writes_[position]->connection == connection; ++position) {
      if (writes_[position]->reply != nullptr) return std::nullopt;
    }
    return position;
  }

  // Finds the write of each log entry. Writes of a session can be equal (two deletes of one path), so the search
  // follows all assignments that skip no answered write and no write in the middle of a connection.
  bool match() {
    for (Exchange& exchange : exchanges_) {
      if (is_write(*exchange.request)) writes_.push_back(&exchange);
    }
    // reached[i]: positions in writes_ after i entries, each with the position that it was reached from.
    std::vector<std::map<size_t, size_t>> reached{{{0, 0}}};
    for (const SessionEntry* entry : entries_) {
      std::map<size_t, size_t> next;
      for (const auto& [from, before] : reached.back()) {
        for (std::optional<size_t> at = from; at && *at < writes_.size(); at = leave_connection(*at)) {
          if (fits(*writes_[*at], *entry)) next.emplace(*at + 1, from);
        }
      }
      if (next.empty()) return report_entry(*entry, reached.back());
      reached.push_back(std::move(next));
    }
    for (const auto& [position, before] : reached.back()) {
      std::optional<size_t> end = position;
      while (end && *end < writes_.size()) end = leave_connection(*end);
      if (!end) continue;
      assign(reached, position);
      return true;
    }
    return report_missing(reached.back().begin()->first);
  }

  void assign(const std::vector<std::map<size_t, size_t>>& reached, size_t position) {
    for (size_t i = entries_.size(); i-- > 0;) {
      writes_[position - 1]->entry = entries_[i];
      position = reached[i + 1].at(position);
    }
  }

  bool report_entry(const SessionEntry& entry, const std::map<size_t, size_t>& reached) {
    std::vector<std::string> window{describe(entry)};
    for (const auto& [position, before] : reached) {
      for (size_t i = position < 2 ? 0 : position - 2; i < std::min(position + 3, writes_.size()); ++i) {
        window.push_back((i < position ? "before: " : "instead of: ") + text_of(*writes_[i]));
      }
    }
    findings_.add("session-order", label() + "a log entry does not match the next write", std::move(window));
    return false;
  }

  bool report_missing(size_t position) {
    for (; position < writes_.size() && writes_[position]->reply == nullptr;) ++position;
    findings_.add("session-order", label() + "an answered write is not in the log",
                  {position < writes_.size() ? text_of(*writes_[position]) : "?"});
    return false;
  }

  // ---- Answers ------------------------------------------------------------------------------------

  void check_write(const Exchange& exchange) {
    if (exchange.entry == nullptr) return;
    const int64_t before = exchange.entry->after - (exchange.entry->changed ? 1 : 0);
    const ZnodeEffect effect = evaluate(znodes_, exchange.request->ops, before);
    std::string wrong = exchange.entry->changed ? wrong_items(exchange, effect) : wrong_error(exchange, effect);
    if (wrong.empty()) return;
    findings_.add("write-answer", label() + wrong, {text_of(exchange), describe(*exchange.entry)});
  }

  std::string wrong_items(const Exchange& exchange, const ZnodeEffect& effect) const {
    const std::vector<ZnodeReply::Item>& items = exchange.reply->items;
    if (effect.error != ZnodeError::Ok)
      return fmt::format("the write should fail with error {}", static_cast<int>(effect.error));
    if (items.size() != exchange.request->ops.size()) return "the reply should have one result for each operation";
    for (size_t i = 0; i < items.size(); ++i) {
      const ZnodeOp& op = exchange.request->ops[i];
      if (op.kind == ZnodeOp::Kind::Create && items[i].path != effect.paths[i]) {
        return fmt::format("the created path is {}", effect.paths[i]);
      }
      if (!items[i].stat) continue;
      const Znode* znode = znodes_.find(effect.paths[i], exchange.entry->after);
      if (znode == nullptr || !same(*items[i].stat, znode->stat, items.size() > 1)) {
        return fmt::format("the Stat of {} is {}", effect.paths[i], znode == nullptr ? "none" : describe(znode->stat));
      }
    }
    return {};
  }

  // The Stat in a part of a multi is that of the moment of this part. Later parts may have changed the znode's
  // children.
  static bool same(const ZnodeStat& said, ZnodeStat is, bool part) {
    if (part) {
      is.pzxid = said.pzxid;
      is.cversion = said.cversion;
      is.num_children = said.num_children;
    }
    return said == is;
  }

  static std::string wrong_error(const Exchange& exchange, const ZnodeEffect& effect) {
    if (exchange.request->kind == Kind::Write) {
      if (exchange.reply->error == effect.error) return {};
      return fmt::format("the error should be {}", static_cast<int>(effect.error));
    }
    const std::vector<ZnodeReply::Item>& items = exchange.reply->items;
    for (size_t i = 0; i < items.size(); ++i) {
      const ZnodeError due = i < effect.failed    ? ZnodeError::Ok
                             : i == effect.failed ? effect.error
                                                  : ZnodeError::RuntimeInconsistency;
      if (items[i].error != due) return fmt::format("part {} should have error {}", i, static_cast<int>(due));
    }
    return items.size() == exchange.request->ops.size() ? "" : "the reply should have one result for each operation";
  }

  void check_read(size_t index) {
    const Exchange& exchange = exchanges_[index];
    int64_t newest = std::min(exchange.reply->zxid, znodes_.revision());
    for (size_t i = index + 1; i < exchanges_.size(); ++i) {
      const Exchange& later = exchanges_[i];
      if (later.entry == nullptr || !later.entry->changed) continue;
      newest = std::min(newest, later.entry->after - 1);
      break;
    }
    int64_t oldest = std::max<int64_t>(exchange.known, 1);
    for (size_t i = 0; i < index; ++i) {
      const SessionEntry* entry = exchanges_[i].entry;
      if (entry != nullptr && entry->changed) oldest = std::max(oldest, entry->after);
    }
    for (int64_t at = newest; at >= oldest; --at) {
      if (matches(exchange, at)) return;
    }
    std::vector<std::string> window{text_of(exchange)};
    if (const Znode* znode = znodes_.find(exchange.request->path, std::max<int64_t>(newest, 1))) {
      window.push_back(fmt::format("at revision {} the Stat is {}", newest, describe(znode->stat)));
    }
    findings_.add("read-answer", fmt::format("{}a read matches no revision from {} to {}", label(), oldest, newest),
                  std::move(window));
  }

  bool matches(const Exchange& exchange, int64_t at) const {
    const ZnodeReply& reply = *exchange.reply;
    const Znode* znode = znodes_.find(exchange.request->path, at);
    if (znode == nullptr) return reply.error == ZnodeError::NoNode;
    if (reply.error != ZnodeError::Ok || (reply.stat && *reply.stat != znode->stat)) return false;
    switch (exchange.request->kind) {
      case Kind::Data: return reply.value == znode->value;
      case Kind::Children: return reply.names == znodes_.children(exchange.request->path, at);
      default: return true;
    }
  }

  // ---- Lifetime ---------------------------------------------------------------------------------

  void check_lifetime() {
    if (session_.id == 0) return;
    LeaseHistory lease;
    lease.id = session_.id;
    lease.ttl = session_.timeout;
    lease.ended = ended_;
    if (ended_) lease.emptied = emptied_.value_or(Instant::never());
    lease.abandoned = session_.abandoned;
    lease.revoke_sent = session_.close_sent;
    lease.revoke_acknowledged = session_.close_answered;
    bool granted = false;
    for (const SessionConnection& connection : session_.connections) {
      if (connection.answered == Instant::never()) continue;
      const Renewal attach{.sent = connection.asked,
                           .returned = connection.answered,
                           .acknowledged = true,
                           .ttl = connection.refused ? Duration{0} : session_.timeout};
      if (granted) lease.renewals.push_back(attach);
      if (granted && connection.refused && lease.emptied && *lease.emptied > connection.answered) {
        findings_.add("session-false-end", label() + "its client is told that it has ended while nodes of it are left",
                      {"told at " + describe(connection.answered)});
      }
      if (!granted) lease.grant_sent = connection.asked;
      granted = true;
    }
    for (const Exchange& exchange : exchanges_) {
      if (exchange.request->kind != Kind::Ping || exchange.reply == nullptr) continue;
      lease.renewals.push_back({.sent = exchange.request->sent,
                                .returned = exchange.reply->at,
                                .acknowledged = true,
                                .ttl = session_.timeout});
    }
    const LeaseRules rules{.max_drift_per_mille = rules_.max_drift_per_mille,
                           .grace = rules_.grace,
                           .end_of_faults = rules_.end_of_faults,
                           .end_of_world = rules_.end_of_world};
    for (Violation& violation : check_lease(lease, rules)) {
      findings_.add("session-" + violation.rule, label() + violation.what, std::move(violation.window));
    }
  }

  std::string label() const { return fmt::format("{} ({:#x}): ", session_.name, static_cast<uint64_t>(session_.id)); }
  static std::string text_of(const Exchange& exchange) {
    const ZnodeReply* reply = exchange.reply;
    return describe(*exchange.request) + (reply == nullptr ? " not answered" : " " + describe(*reply));
  }

  const Znodes& znodes_;
  const SessionHistory& session_;
  const SessionRules& rules_;
  std::vector<const SessionEntry*> entries_;  // the session's writes, without those of an old generation
  uint64_t generation_ = 0;
  std::map<uint64_t, Instant> generation_begins_;  // when each generation began
  std::optional<Instant> ended_;
  std::optional<Instant> emptied_;
  std::vector<Exchange> exchanges_;  // in the order sent
  std::vector<Exchange*> writes_;
  int64_t known_ = 0;                                       // newest zxid received so far
  std::vector<std::pair<Instant, int64_t>> known_history_;  // history of known_
  Findings findings_;
};

}  // namespace

std::vector<Violation> check_session(const Znodes& znodes, const std::vector<SessionEntry>& log,
                                     const SessionHistory& session, const SessionRules& rules) {
  return SessionChecker(znodes, log, session, rules).run();
}

}  // namespace witan::verify
