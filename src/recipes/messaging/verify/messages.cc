#include "recipes/messaging/verify/messages.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/message_codec.h"

namespace witan::verify {
namespace {

using MessengerKind = MessengerEvent::Kind;

// The value of a sender's key, as docs/internals/formats/messages.md describes it.
struct StoredMessage {
  std::string body;
};
struct StoredBroadcasts {
  std::vector<StoredMessage> messages;
};
struct StoredBroadcastsFormat : MessageFormat {
  static void fields(auto& v, Is<StoredMessage> auto& m) { v.field(2, m.body); }
  static void fields(auto& v, Is<StoredBroadcasts> auto& m) { v.field(2, m.messages); }
};

std::string text_of_event(const MessengerEvent& event) {
  constexpr std::string_view kNames[] = {"View", "Joined", "Left", "Broadcast", "Gap"};
  std::string text =
      fmt::format("{} at revision {} {}", kNames[static_cast<size_t>(event.kind)], event.revision, event.body);
  for (const MessengerPeer& peer : event.members) text += fmt::format(" {}#{}", peer.id, peer.incarnation);
  return text;
}

class MessagesChecker {
 public:
  MessagesChecker(const Truth& truth, const MessagesHistory& history)
      : truth_(truth), history_(history), own_(history.group + ".~v1/") {}

  std::vector<Violation> check() {
    derive_events();
    check_tenures();
    check_calls();
    for (const MessengerPort& port : history_.ports) check_port(port);
    for (const auto& [program, events] : history_.events) check_events(program, events);
    for (const auto& [program, broadcasts] : history_.broadcasts) check_broadcasts(program, broadcasts);
    return findings_.take();
  }

 private:
  std::vector<KeyVersion> below(const std::string& prefix, int64_t revision) const {
    return truth_.range(prefix, end_of_prefix(prefix), revision);
  }

  std::vector<MessengerPeer> members_at(int64_t revision) const {
    std::vector<MessengerPeer> members;
    const std::string ids = own_ + "id/";
    for (const auto& [key, id] : below(ids, revision)) {
      const auto member = truth_.at(fmt::format("{}/{:x}", history_.group, id.lease), revision);
      if (member && member->create_revision == id.create_revision) {
        members.push_back({key.substr(ids.size()), id.create_revision, member->value});
      }
    }
    return members;
  }

  void derive_events() {
    const std::string end = end_of_prefix(history_.group + "/");
    std::vector<MessengerPeer> before;
    for (int64_t revision = 1; (revision = truth_.next_change(own_, end, revision)) != 0;) {
      std::vector<MessengerPeer> now = members_at(revision);
      const auto add = [&](MessengerKind kind, const auto& those, const auto& except) {
        for (const MessengerPeer& peer : those) {
          if (std::ranges::count(except, peer) == 0) expected_.push_back({kind, revision, {peer}});
        }
      };
      add(MessengerKind::Left, before, now);
      add(MessengerKind::Joined, now, before);
      before = std::move(now);
      for (const auto& [key, version] : below(own_ + "from/", revision)) {
        StoredBroadcasts value;
        if (version.mod_revision != revision || !MessageCodec<StoredBroadcastsFormat>::decode(version.value, value))
          continue;
        for (const StoredMessage& message : value.messages) {
          expected_.push_back({.kind = MessengerKind::Broadcast, .revision = revision, .body = message.body});
        }
      }
    }
  }

  void check_tenures() {
    for (const MessengerTenure& a : history_.tenures) {
      const int64_t revision = a.peer.incarnation;
      if (!truth_.has(revision) || std::ranges::count(members_at(revision), a.peer) == 0) {
        findings_.add("G1 identity", fmt::format("the store has no join of {} at revision {}", a.peer.id, revision));
      }
      for (const MessengerTenure& b : history_.tenures) {
        if (&a == &b || a.peer.id != b.peer.id || b.from < a.from || b.from >= a.until) continue;
        findings_.add("G1 exclusive", fmt::format("the incarnations {} and {} of {} are both members at {}", revision,
                                                  b.peer.incarnation, a.peer.id, verify::describe(b.from)));
      }
    }
  }

  void check_calls() {
    std::map<std::string, std::vector<std::string>> ran_at;  // by body: the ids
    for (const MessengerPort& port : history_.ports) {
      for (const MessengerRun& run : port.runs) {
        ran_at[run.body].push_back(port.id);
        const MessengerCall& call = history_.calls.at(run.body);
        if (!call.to.empty() && call.to != port.id) {
          findings_.add("G3 addressee", fmt::format("the call {} to {} ran at {}", run.body, call.to, port.id));
        }
        // The header of gRPC is rounded up to milliseconds.
        if (run.allowed > call.timeout + milliseconds(1)) {
          findings_.add("G3 deadline", fmt::format("the handler of {} got {} ns, but the caller allowed {} ns",
                                                   run.body, run.allowed.count(), call.timeout.count()));
        }
      }
    }
    for (const auto& [body, call] : history_.calls) check_call(body, call, ran_at[body]);
  }

  void check_call(const std::string& body, const MessengerCall& call, const std::vector<std::string>& ran_at) {
    if (call.in_view && call.member.empty()) {
      findings_.add("G2 direct", fmt::format("the call {} was not attempted, although the view had a member", body));
    }
    if (call.outcome == CallOutcome::Failed ? !ran_at.empty() : !call.idempotent && ran_at.size() > 1) {
      findings_.add("G3 once", fmt::format("the call {} with the outcome {} ran {} times", body,
                                           outcome_name(call.outcome), ran_at.size()));
    }
    if (call.outcome != CallOutcome::Ok) return;
    if (call.reply != call.member + ":" + body || std::ranges::count(ran_at, call.member) == 0) {
      findings_.add("G3 addressee", fmt::format("{} did not give the reply {} to {}", call.member, call.reply, body));
    }
  }

  void check_port(const MessengerPort& port) {
    std::vector<const MessengerRun*> open;
    for (const MessengerRun& run : port.runs) {
      std::erase_if(open, [&](const MessengerRun* earlier) { return earlier->answered <= run.begun; });
      open.push_back(&run);
      size_t bytes = 0;
      for (const MessengerRun* unanswered : open) bytes += unanswered->bytes;
      if (open.size() > 1 && bytes > port.limit) {
        findings_.add("G4 bound",
                      fmt::format("{} has {} bytes of calls, above its limit {}", port.id, bytes, port.limit));
      }
      if (run.answered > port.drained) {
        findings_.add("G4 leaving", fmt::format("{} closed before it had answered {}", port.id, run.body));
      }
    }
    if (port.removed == Instant::never() || port.lease == 0) return;
    const std::string key = fmt::format("{}/{:x}", history_.group, port.lease);
    const std::string end = key + '\0';
    for (int64_t at = truth_.revision_by(port.removed); at != 0; at = truth_.next_change(key, end, at)) {
      if (const auto member = truth_.at(key, at); member && member->value == port.value) {
        return findings_.add("G4 leaving",
                             fmt::format("{} is a member at revision {}, after it has left", port.id, at));
      }
    }
  }

  void check_events(const std::string& program, const std::vector<MessengerEvent>& events) {
    auto next = expected_.begin();
    int64_t last = 0;  // the revision of the previous event
    for (const MessengerEvent& event : events) {
      const bool whole_view = event.kind == MessengerKind::View || event.kind == MessengerKind::Gap;
      const auto after = std::ranges::upper_bound(expected_, event.revision, {}, &MessengerEvent::revision);
      const bool may_skip = last == 0 || event.kind == MessengerKind::Gap;
      const bool right = whole_view ? (may_skip || next == after) && event.revision >= last &&
                                          truth_.has(event.revision) && event.members == members_at(event.revision)
                                    : last != 0 && next != expected_.end() && *next == event;
      if (!right) {
        return findings_.add("G5 order",
                             fmt::format("{} got {}, but the next event is {}", program, text_of_event(event),
                                         next == expected_.end() ? "none" : text_of_event(*next)));
      }
      if (event.kind == MessengerKind::Gap && truth_.compacted_by(Instant::never()) < last) {
        findings_.add("G5 gap", fmt::format("{} got a Gap after revision {}, which was not compacted", program, last));
      }
      next = whole_view ? after : next + 1;
      last = event.revision;
    }
    if (next != expected_.end())
      findings_.add("G5 order", fmt::format("{} never got {}", program, text_of_event(*next)));
  }

  void check_broadcasts(const std::string& program, const std::deque<MessengerBroadcast>& broadcasts) {
    auto previous = expected_.begin();  // after the last successful broadcast
    for (const MessengerBroadcast& sent : broadcasts) {
      const auto times = std::ranges::count(expected_, sent.body, &MessengerEvent::body);
      bool right = times <= (sent.outcome == CallOutcome::Failed ? 0 : 1);
      if (sent.outcome == CallOutcome::Ok) {
        const auto found = std::ranges::find(previous, expected_.end(), sent.body, &MessengerEvent::body);
        right = right && found != expected_.end() && found->revision == sent.revision;
        if (right) previous = found;
      }
      if (right) continue;
      findings_.add("G5 sent",
                    fmt::format("the broadcast {} of {} with the outcome {} and the revision {} is stored {} "
                                "times, or in another place",
                                sent.body, program, outcome_name(sent.outcome), sent.revision, times));
    }
  }

  const Truth& truth_;
  const MessagesHistory& history_;
  const std::string own_;                 // the prefix of ids and broadcasts
  std::vector<MessengerEvent> expected_;  // the joins, leaves and broadcasts of the truth
  Findings findings_;
};

}  // namespace

std::vector<Violation> check_messages(const Truth& truth, const MessagesHistory& history) {
  return MessagesChecker(truth, history).check();
}

}  // namespace witan::verify
