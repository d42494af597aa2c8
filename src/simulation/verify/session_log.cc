#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

#include "simulation/verify/session.h"

namespace witan::verify {
namespace {

// The state of one revision, overlaid with the changes of the running transaction.
class Overlay {
 public:
  Overlay(const Znodes& znodes, int64_t at) : znodes_(znodes), at_(at) {}

  const Znode* find(const std::string& path) const {
    const auto changed = changed_.find(path);
    if (changed != changed_.end()) return changed->second ? &*changed->second : nullptr;
    return znodes_.find(path, at_);
  }
  void set(const std::string& path, std::optional<Znode> znode) { changed_[path] = std::move(znode); }
  void count_child(std::string_view parent, bool created) {
    const Znode* found = find(std::string(parent));
    if (found == nullptr) return;
    Znode znode = *found;
    znode.stat.num_children += created ? 1 : -1;
    if (created) ++znode.children_ever;
    set(std::string(parent), std::move(znode));
  }

 private:
  const Znodes& znodes_;
  const int64_t at_;
  std::map<std::string, std::optional<Znode>> changed_;
};

bool matches(const ZnodeOp& op, const Znode& znode) { return op.expected == -1 || op.expected == znode.stat.version; }

ZnodeError create(Overlay& state, const ZnodeOp& op, std::string& path) {
  const std::string parent_path(parent_of(op.path));
  const Znode* parent = state.find(parent_path);
  if (parent == nullptr && parent_path != "/") return ZnodeError::NoNode;
  if (op.sequential && parent != nullptr) path = fmt::format("{}{:010d}", op.path, parent->children_ever);
  if (state.find(path) != nullptr) return ZnodeError::NodeExists;
  if (parent != nullptr && parent->stat.owner != 0) return ZnodeError::NoChildrenForEphemerals;
  state.count_child(parent_path, true);
  Znode znode{.value = op.value, .stat = {}};
  znode.stat.owner = op.ephemeral ? 1 : 0;  // any session
  state.set(path, std::move(znode));
  return ZnodeError::Ok;
}

ZnodeError run(Overlay& state, const ZnodeOp& op, std::string& path) {
  if (op.kind == ZnodeOp::Kind::Create) return create(state, op, path);
  const Znode* znode = state.find(op.path);
  if (znode == nullptr) return ZnodeError::NoNode;
  if (!matches(op, *znode)) return ZnodeError::BadVersion;
  if (op.kind == ZnodeOp::Kind::Check) return ZnodeError::Ok;
  if (op.kind == ZnodeOp::Kind::Set) {
    Znode changed = *znode;
    changed.value = op.value;
    ++changed.stat.version;
    state.set(op.path, std::move(changed));
    return ZnodeError::Ok;
  }
  if (znode->stat.num_children > 0) return ZnodeError::NotEmpty;
  state.set(op.path, std::nullopt);
  state.count_child(parent_of(op.path), false);
  return ZnodeError::Ok;
}

class SessionLogChecker {
 public:
  SessionLogChecker(const Znodes& znodes, const std::vector<SessionEntry>& log) : znodes_(znodes), log_(log) {}

  std::vector<Violation> run() {
    for (const SessionEntry& entry : log_) {
      own(entry.after - (entry.changed ? 1 : 0));
      switch (entry.what) {
        case SessionEntry::What::Open:
        case SessionEntry::What::Attach: generations_[entry.session] = entry.generation; break;
        case SessionEntry::What::Write: check_write(entry); break;
        case SessionEntry::What::End:
          if (!entry.ended) break;
          generations_.erase(entry.session);
          check_end(entry);
          break;
        case SessionEntry::What::Cleanup: check_end(entry);
      }
    }
    return findings_.take();
  }

 private:
  // Brings owned_ up to the revision.
  void own(int64_t revision) {
    for (; owned_by_ < revision; ++owned_by_) {
      for (const Change& change : znodes_.truth().changes(owned_by_ + 1)) {
        if (change.before) owned_[change.before->lease].erase(change.key);
        if (change.after) owned_[change.after->lease].insert(change.key);
      }
    }
  }

  void check_write(const SessionEntry& entry) {
    const auto generation = generations_.find(entry.session);
    if (generation == generations_.end() || entry.generation < generation->second) {
      if (!entry.changed) return;
      const bool ended = generation == generations_.end();
      return report(
          ended ? "session-end" : "moved",
          ended ? "a write of an ended session changed something" : "a write of an old generation changed something",
          entry);
    }
    const int64_t before = entry.after - (entry.changed ? 1 : 0);
    const ZnodeEffect effect = evaluate(znodes_, entry.ops, before);
    if ((effect.error == ZnodeError::Ok) != entry.changed) {
      return report(
          "node-effect",
          fmt::format("the write {} although it should {} on the state of revision {}",
                      entry.changed ? "changed something" : "failed",
                      entry.changed ? fmt::format("fail with {}", static_cast<int>(effect.error)) : "succeed", before),
          entry);
    }
    if (entry.changed) check_changes(entry, effect);
  }

  void check_changes(const SessionEntry& entry, const ZnodeEffect& effect) {
    std::map<std::string, const Change*> changes;
    for (const Change& change : znodes_.truth().changes(entry.after)) changes[change.key] = &change;
    size_t expected = 0;
    for (size_t i = 0; i < entry.ops.size(); ++i) {
      const ZnodeOp& op = entry.ops[i];
      if (op.kind == ZnodeOp::Kind::Check) continue;
      ++expected;
      const auto found = changes.find(effect.paths[i]);
      if (found == changes.end() || !does(op, *found->second, entry.session)) {
        return report(
            "node-effect",
            fmt::format("revision {} does not have the change of the write to {}", entry.after, effect.paths[i]),
            entry);
      }
    }
    if (changes.size() != expected) {
      report("node-effect", fmt::format("revision {} changes more than the write", entry.after), entry);
    }
  }

  static bool does(const ZnodeOp& op, const Change& change, int64_t session) {
    if (op.kind == ZnodeOp::Kind::Delete) return !change.after;
    if (!change.after || change.after->value != op.value) return false;
    const bool creates = op.kind == ZnodeOp::Kind::Create;
    if (creates != !change.before) return false;
    return !creates || change.after->lease == (op.ephemeral ? session : 0);
  }

  void check_end(const SessionEntry& entry) {
    std::set<std::string> owned = owned_[entry.session];
    const size_t before = owned.size();
    if (entry.changed) {
      for (const Change& change : znodes_.truth().changes(entry.after)) {
        if (change.after || owned.erase(change.key) == 0) {
          return report("session-end",
                        "the end of the session changes " + printable(change.key) + ", which the session does not own",
                        entry);
        }
      }
    }
    const bool unfinished = entry.unfinished > 0 && before - owned.size() == entry.unfinished;
    if (!owned.empty() && !unfinished) {
      report("session-end",
             fmt::format("the end of the session leaves {} of its nodes, for example {}", owned.size(), *owned.begin()),
             entry);
    }
  }

  void report(std::string rule, std::string what, const SessionEntry& entry) {
    std::vector<std::string> window{describe(entry)};
    if (entry.changed && znodes_.truth().has(entry.after)) {
      for (const Change& change : znodes_.truth().changes(entry.after)) window.push_back("changed " + describe(change));
    }
    findings_.add(std::move(rule), fmt::format("session {:#x}: {}", static_cast<uint64_t>(entry.session), what),
                  std::move(window));
  }

  const Znodes& znodes_;
  const std::vector<SessionEntry>& log_;
  std::map<int64_t, uint64_t> generations_;  // of the sessions that exist
  std::map<int64_t, std::set<std::string>> owned_;
  int64_t owned_by_ = 1;  // revision of owned_
  Findings findings_;
};

}  // namespace

ZnodeEffect evaluate(const Znodes& znodes, const std::vector<ZnodeOp>& ops, int64_t at) {
  Overlay state(znodes, at);
  ZnodeEffect out;
  for (size_t i = 0; i < ops.size(); ++i) {
    out.paths.push_back(ops[i].path);
    out.error = run(state, ops[i], out.paths.back());
    out.failed = i;
    if (out.error != ZnodeError::Ok) return out;
  }
  return out;
}

std::vector<Violation> check_session_log(const Znodes& znodes, const std::vector<SessionEntry>& log) {
  return SessionLogChecker(znodes, log).run();
}

// ---- Formatting ---------------------------------------------------------------------------------

std::string describe(const ZnodeOp& op) {
  const std::string version = op.expected == -1 ? "" : fmt::format(" if at {}", op.expected);
  switch (op.kind) {
    case ZnodeOp::Kind::Create:
      return fmt::format("create{}{} {} = {}", op.ephemeral ? " ephemeral" : "", op.sequential ? " sequential" : "",
                         op.path, printable(op.value));
    case ZnodeOp::Kind::Delete: return fmt::format("delete {}{}", op.path, version);
    case ZnodeOp::Kind::Set: return fmt::format("set {} = {}{}", op.path, printable(op.value), version);
    case ZnodeOp::Kind::Check: return fmt::format("check {}{}", op.path, version);
  }
  return "?";
}

std::string describe(const ZnodeRequest& request) {
  using Kind = ZnodeRequest::Kind;
  const std::string when = describe(request.sent) + " ";
  const char* watch = request.watch ? " and watch" : "";
  switch (request.kind) {
    case Kind::Write: return when + (request.ops.empty() ? "nothing" : describe(request.ops.front()));
    case Kind::Multi: {
      std::string text = when + "multi";
      for (const ZnodeOp& op : request.ops) text += "; " + describe(op);
      return text;
    }
    case Kind::Exists: return fmt::format("{}exists {}{}", when, request.path, watch);
    case Kind::Data: return fmt::format("{}get {}{}", when, request.path, watch);
    case Kind::Children: return fmt::format("{}children of {}{}", when, request.path, watch);
    case Kind::Sync: return when + "sync";
    case Kind::Ping: return when + "ping";
    case Kind::SetWatches: {
      std::string text = fmt::format("{}set watches again since {}", when, request.rewatch.relative);
      const auto list = [&text](const char* what, const std::vector<std::string>& paths) {
        if (!paths.empty()) text += fmt::format(", {}: {}", what, fmt::join(paths, " "));
      };
      list("data", request.rewatch.data);
      list("exist", request.rewatch.exist);
      list("children", request.rewatch.child);
      list("persistent", request.rewatch.persistent);
      list("recursive", request.rewatch.recursive);
      return text;
    }
    case Kind::AddWatch: return fmt::format("{}watch {}{}", when, request.path, request.recursive ? " and below" : "");
    case Kind::Close: return when + "close";
  }
  return "?";
}

std::string describe(const ZnodeReply& reply) {
  std::string text =
      fmt::format("{} answered {} at zxid {}", describe(reply.at), static_cast<int>(reply.error), reply.zxid);
  for (const ZnodeReply::Item& item : reply.items) {
    text +=
        fmt::format("; {} {}{}", static_cast<int>(item.error), item.path, item.stat ? " " + describe(*item.stat) : "");
  }
  if (reply.stat) text += "; " + describe(*reply.stat);
  if (!reply.value.empty()) text += " = " + printable(reply.value);
  for (const std::string& name : reply.names) text += " " + name;
  return text;
}

std::string describe(const ZnodeEvent& event) {
  const char* const names[] = {"?", "created", "deleted", "changed", "children changed"};
  return fmt::format("{} event: {} {} at zxid {}", describe(event.at), event.path,
                     names[static_cast<size_t>(event.type)], event.zxid);
}

std::string describe(const SessionEntry& entry) {
  const char* const names[] = {"opened", "attached", "", "ended", "cleaned up"};
  std::string text =
      fmt::format("{} session {:#x} generation {} {}", describe(entry.when), static_cast<uint64_t>(entry.session),
                  entry.generation, names[static_cast<size_t>(entry.what)]);
  for (const ZnodeOp& op : entry.ops) text += "; " + describe(op);
  return text + fmt::format(" => {} {}", entry.changed ? "made" : "left", entry.after);
}

}  // namespace witan::verify
