// SessionStory: records the history of one session on a correct server, for the tests of the session checkers. By
// default each request is applied and answered at once. Tests then change the history so that it breaks a rule.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "simulation/verify/session.h"
#include "simulation/verify/testing/helpers.h"
#include "simulation/verify/znode_watch.h"

namespace witan::verify {

class SessionStory {
 public:
  static constexpr int64_t kId = 7;

  SessionStory() {
    session.name = "client";
    session.id = kId;
    session.timeout = seconds(1);
    connect();
    write({create("/n", "root")});
  }

  // ---- Recording
  SessionConnection& connect() {
    tick();
    SessionConnection& connection = session.connections.emplace_back();
    connection.asked = at();
    connection.last_zxid = told_;
    tick();
    connection.answered = at();
    log.push_back({.what = generation == 0 ? SessionEntry::What::Open : SessionEntry::What::Attach,
                   .session = kId,
                   .generation = ++generation,
                   .after = truth.revision(),
                   .when = at()});
    return connection;
  }
  static ZnodeOp create(std::string path, std::string value) {
    return {.kind = ZnodeOp::Kind::Create, .path = std::move(path), .value = std::move(value)};
  }
  static ZnodeOp set(std::string path, std::string value) {
    return {.kind = ZnodeOp::Kind::Set, .path = std::move(path), .value = std::move(value)};
  }
  static ZnodeOp erase(std::string path) {
    return {.kind = ZnodeOp::Kind::Delete, .path = std::move(path), .value = {}};
  }
  // Applies the operations as a log entry of the session `of`, and returns the entry.
  SessionEntry& commit(std::vector<ZnodeOp> ops, int64_t of = kId) {
    const ZnodeEffect effect = evaluate(Znodes(truth), ops, truth.revision());
    tick();
    const bool good = effect.error == ZnodeError::Ok;
    if (good) {
      std::vector<Change> changes;
      for (size_t i = 0; i < ops.size(); ++i) add_change(changes, ops[i], effect.paths[i], of);
      truth.append(truth.revision() + 1, std::move(changes), at());
    }
    log.push_back({.session = of,
                   .generation = of == kId ? generation : 1,
                   .ops = std::move(ops),
                   .after = truth.revision(),
                   .changed = good,
                   .when = at()});
    return log.back();
  }
  ZnodeRequest& ask(ZnodeRequest request) {
    tick();
    request.sent = at();
    session.connections.back().requests.push_back(std::move(request));
    return session.connections.back().requests.back();
  }
  ZnodeReply& answer(ZnodeReply reply) {
    tick();
    reply.at = at();
    if (reply.zxid == 0) reply.zxid = truth.revision();
    told_ = reply.zxid;
    session.connections.back().received.emplace_back(std::move(reply));
    return last_reply();
  }
  ZnodeReply& last_reply() { return std::get<ZnodeReply>(session.connections.back().received.back()); }
  // Sends a write, applies it and answers it.
  ZnodeReply& write(std::vector<ZnodeOp> ops) {
    ZnodeRequest request{.kind = ZnodeRequest::Kind::Write};
    request.ops = ops;
    ask(std::move(request));
    const int64_t before = truth.revision();
    const ZnodeEffect effect = evaluate(Znodes(truth), ops, before);
    commit(std::move(ops));
    ZnodeReply reply{.error = effect.error};
    if (effect.error == ZnodeError::Ok) {
      const Znodes znodes(truth);
      ZnodeReply::Item item{.path = effect.paths[0]};
      if (const Znode* znode = znodes.find(effect.paths[0], truth.revision())) item.stat = znode->stat;
      reply.items.push_back(std::move(item));
    }
    return answer(std::move(reply));
  }
  ZnodeReply& read(ZnodeRequest::Kind kind, std::string path, bool watch = false) {
    const Znodes znodes(truth);
    ZnodeReply reply;
    const Znode* znode = znodes.find(path, truth.revision());
    if (znode == nullptr) {
      reply.error = ZnodeError::NoNode;
    } else {
      reply.stat = znode->stat;
      if (kind == ZnodeRequest::Kind::Data) reply.value = znode->value;
      if (kind == ZnodeRequest::Kind::Children) reply.names = znodes.children(path, truth.revision());
    }
    ask({.kind = kind, .path = std::move(path), .watch = watch});
    return answer(std::move(reply));
  }
  ZnodeReply& ping() {
    ask({.kind = ZnodeRequest::Kind::Ping});
    return answer({});
  }
  ZnodeEvent& event(ZnodeEvent::Type type, std::string path, int64_t zxid) {
    tick();
    session.connections.back().received.emplace_back(
        ZnodeEvent{.type = type, .path = std::move(path), .zxid = zxid, .at = at()});
    return std::get<ZnodeEvent>(session.connections.back().received.back());
  }
  void end() {
    tick();
    std::vector<Change> changes;
    for (const KeyVersion& kv : truth.range("/", "0", truth.revision())) {
      if (kv.version.lease == kId) changes.push_back({.key = kv.key, .before = kv.version, .after = {}});
    }
    const bool changed = !changes.empty();
    if (changed) truth.append(truth.revision() + 1, std::move(changes), at());
    log.push_back({.what = SessionEntry::What::End,
                   .session = kId,
                   .after = truth.revision(),
                   .changed = changed,
                   .ended = true,
                   .when = at()});
  }
  Instant at() const { return at_ms(now_ms); }
  void tick() { now_ms += 5; }

  // ---- Checking
  std::vector<Violation> check() const {
    return check_session(Znodes(truth), log, session,
                         {.max_drift_per_mille = 100,
                          .grace = milliseconds(300),
                          .end_of_faults = at_ms(0),
                          .end_of_world = at_ms(now_ms + 60'000)});
  }
  std::vector<Violation> check_log() const { return check_session_log(Znodes(truth), log); }
  std::vector<Violation> check_watches() const { return check_znode_watches(Znodes(truth), session); }

  Truth truth;
  std::vector<SessionEntry> log;
  SessionHistory session;
  uint64_t generation = 0;
  int64_t now_ms = 0;

 private:
  void add_change(std::vector<Change>& changes, const ZnodeOp& op, const std::string& path, int64_t of) {
    if (op.kind == ZnodeOp::Kind::Check) return;
    const int64_t revision = truth.revision() + 1;
    const auto before = truth.at(path, truth.revision());
    Change change{.key = path, .before = before, .after = {}};
    if (op.kind != ZnodeOp::Kind::Delete) {
      change.after = Version{.value = op.value,
                             .create_revision = before ? before->create_revision : revision,
                             .mod_revision = revision,
                             .version = before ? before->version + 1 : 1,
                             .lease = before         ? before->lease
                                      : op.ephemeral ? of
                                                     : 0};
    }
    changes.push_back(std::move(change));
  }

  int64_t told_ = 0;
};

}  // namespace witan::verify
