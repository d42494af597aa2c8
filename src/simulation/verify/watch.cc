#include "simulation/verify/watch.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::verify {
namespace {

bool in_range(const WatchAttachment& attachment, const std::string& key) {
  // etcd replaces an empty key by the smallest possible key (server/etcdserver/api/v3rpc/watch.go).
  return verify::in_range(key, attachment.begin.empty() ? std::string(1, '\0') : attachment.begin, attachment.end);
}

bool is_filtered(const WatchAttachment& attachment, bool deletes) {
  return deletes ? attachment.no_delete : attachment.no_put;
}

bool matches(const WatchAttachment& attachment, const Change& change) {
  return in_range(attachment, change.key) && !is_filtered(attachment, !change.after);
}

std::string describe(const WatchAttachment& attachment) {
  return fmt::format("watch [{}, {}) from {}", printable(attachment.begin), printable(attachment.end),
                     attachment.start_revision);
}

std::string describe(const WatchEvent& event) {
  std::string text = event.deleted ? fmt::format("delete {} at {}", printable(event.key), event.now.mod_revision)
                                   : fmt::format("put {} {}", printable(event.key), verify::describe(event.now));
  if (event.previous) text += " after " + verify::describe(*event.previous);
  return text;
}

// Returns the first revision that the watcher must deliver. Returns nullopt for a watcher without a start revision that
// has not received `created`.
std::optional<int64_t> first_revision(const WatchAttachment& attachment) {
  if (attachment.start_revision > 0) return attachment.start_revision;
  if (attachment.messages.empty() || attachment.messages[0].kind != WatchMessage::Kind::Created) return std::nullopt;
  return attachment.messages[0].header_revision + 1;
}

struct Expected {
  int64_t revision = 0;
  const Change* change = nullptr;
  bool delivered = false;
};

// Compares the messages that one watcher received on one stream (the attachment) with the committed history (Truth).
class WatchChecker {
 public:
  WatchChecker(const Truth& truth, const WatchAttachment& attachment) : truth_(truth), attachment_(attachment) {}

  std::vector<Violation> run() {
    if (attachment_.messages.empty()) return {};
    start_ = first_revision(attachment_).value_or(1);
    for (int64_t revision = std::max<int64_t>(start_, 2); revision <= truth_.revision(); ++revision) {
      for (const Change& change : truth_.changes(revision)) {
        if (matches(attachment_, change)) expected_.push_back({.revision = revision, .change = &change});
      }
    }
    for (message_ = 0; message_ < attachment_.messages.size(); ++message_) check(attachment_.messages[message_]);
    check_complete();
    return findings_.take();
  }

 private:
  void check(const WatchMessage& message) {
    const bool created = message.kind == WatchMessage::Kind::Created;
    if (created != (message_ == 0)) report("created", "`created` must come once, as the first message");
    if (canceled_) report("canceled", "a message comes after the watch was canceled");
    check_header(message);
    if (pending_ && message.kind != WatchMessage::Kind::Events) {
      report("atomic", fmt::format("another message comes between the fragments of revision {}", last_));
      pending_ = false;
    }
    switch (message.kind) {
      case WatchMessage::Kind::Created: return;
      case WatchMessage::Kind::Events: return check_events(message);
      case WatchMessage::Kind::Progress: return check_progress(message);
      case WatchMessage::Kind::Canceled: return check_canceled(message);
    }
  }

  void check_header(const WatchMessage& message) {
    const int64_t revision = message.header_revision;
    if (message.kind == WatchMessage::Kind::Canceled && revision == 0) return;
    if (revision < header_) report("header", fmt::format("revision {} comes after {}", revision, header_));
    header_ = std::max(header_, revision);
    if (revision > truth_.revision_by(message.at)) {
      report("header", fmt::format("the header has revision {} while the cluster is at {}", revision,
                                   truth_.revision_by(message.at)));
    }
  }

  // ---- Events ---------------------------------------------------------------------------------------

  void check_events(const WatchMessage& message) {
    if (message.events.empty()) report("content", "a message of events has none");
    if (message.more_fragments && !attachment_.fragment)
      report("atomic", "fragments come although the client did not request them");
    for (const WatchEvent& event : message.events) check_event(message, event);
    pending_ = message.more_fragments;
    closed_ = pending_ ? 0 : last_;
  }

  void check_event(const WatchMessage& message, const WatchEvent& event) {
    const int64_t revision = event.now.mod_revision;
    if (revision > message.header_revision) {
      report("header", fmt::format("revision {} carries an event of {}", message.header_revision, revision));
    }
    const std::optional<size_t> place = find(event);
    if (!place) return check_stranger(event);
    Expected& expected = expected_[*place];
    if (expected.delivered) return report("unique", describe(event) + " comes a second time");
    expected.delivered = true;
    if (*place < next_) {
      report("ordered",
             fmt::format("{} comes after {}", describe(event), verify::describe(*expected_[next_ - 1].change)));
    } else {
      next_ = *place + 1;
      if (revision == closed_) report("atomic", fmt::format("revision {} comes in two messages", revision));
    }
    last_ = std::max(last_, revision);
    check_content(message, event, *expected.change);
  }

  // Index in expected_ of the event's revision and key.
  std::optional<size_t> find(const WatchEvent& event) const {
    const int64_t revision = event.now.mod_revision;
    auto at = std::ranges::lower_bound(expected_, revision, {}, &Expected::revision);
    for (; at != expected_.end() && at->revision == revision; ++at) {
      if (at->change->key == event.key) return static_cast<size_t>(at - expected_.begin());
    }
    return std::nullopt;
  }

  // Reports why the event is not in expected_.
  void check_stranger(const WatchEvent& event) {
    const int64_t revision = event.now.mod_revision;
    const std::string what = describe(event);
    if (!in_range(attachment_, event.key)) return report("content", what + " is outside the range");
    if (!truth_.has(revision)) return report("content", what + " is not in the history");
    for (const Change& change : truth_.changes(revision)) {
      if (change.key != event.key) continue;
      if (is_filtered(attachment_, !change.after)) return report("filter", what + " should have been filtered out");
      return report("ordered", fmt::format("{} is before the start at {}", what, start_));
    }
    report("content", what + " is not in the history");
  }

  void check_content(const WatchMessage& message, const WatchEvent& event, const Change& change) {
    Version now = change.after.value_or(Version{});
    now.mod_revision = event.now.mod_revision;
    if (event.deleted == change.after.has_value() || event.now != now) {
      report("content", fmt::format("{} does not match the change {}", describe(event), verify::describe(change)));
    }
    const std::optional<Version>& previous = attachment_.prev_kv ? change.before : std::nullopt;
    if (event.previous == previous) return;
    const bool forgotten = event.now.mod_revision <= truth_.compacted_by(message.at);
    if (!event.previous && forgotten) return;
    report("previous", fmt::format("{} should have come with {}", describe(event),
                                   previous ? verify::describe(*previous) : "no previous value"));
  }

  // ---- Progress, cancellation, completeness -----------------------------------------------------

  // Every event up to the header's revision must have come. An event that comes later is therefore reported here.
  void check_progress(const WatchMessage& message) {
    const int64_t revision = message.header_revision;
    if (revision < attachment_.start_revision) {
      report("progress", fmt::format("progress at {} comes before the start at {}", revision, start_));
    }
    for (; promised_ < expected_.size() && expected_[promised_].revision <= revision; ++promised_) {
      if (expected_[promised_].delivered) continue;
      report("progress", fmt::format("progress at {} comes before {} of revision {}", revision,
                                     verify::describe(*expected_[promised_].change), expected_[promised_].revision));
    }
    progress_ = std::max(progress_, revision);
  }

  void check_canceled(const WatchMessage& message) {
    canceled_ = true;
    if (message.compact_revision == 0) return;
    const int64_t compacted = truth_.compacted_by(message.at);
    if (message.compact_revision > compacted) {
      report("canceled", fmt::format("canceled for a compaction at {}, but the compacted revision is {}",
                                     message.compact_revision, compacted));
    }
    const int64_t needed = std::max({start_, last_ + 1, progress_ + 1});
    if (needed >= message.compact_revision) {
      report("canceled", fmt::format("canceled for a compaction at {}, but the watcher needs only revisions from {} on",
                                     message.compact_revision, needed));
    }
  }

  void check_complete() {
    const bool to_the_end = attachment_.lived_to_the_end && !canceled_;
    if (to_the_end && pending_) report("atomic", fmt::format("the last fragment of revision {} never comes", last_));
    const size_t end = to_the_end ? expected_.size() : next_;
    for (size_t place = 0; place < end; ++place) {
      if (expected_[place].delivered) continue;
      findings_.add("complete", fmt::format("revision {} is missing", expected_[place].revision),
                    {describe(attachment_), "without " + verify::describe(*expected_[place].change),
                     place < next_ ? fmt::format("but with revision {}", expected_[next_ - 1].revision)
                                   : fmt::format("after the last event, of revision {}", last_)});
    }
    if (to_the_end || end == 0 || end == expected_.size() || pending_) return;
    // The attachment ended after a complete message, which must have all events of its last revision.
    for (size_t place = end; place < expected_.size() && expected_[place].revision == last_; ++place) {
      findings_.add("atomic", fmt::format("revision {} came only in part", last_),
                    {describe(attachment_), "without " + verify::describe(*expected_[place].change)});
    }
  }

  void report(std::string rule, std::string what) {
    std::vector<std::string> window{describe(attachment_)};
    if (message_ > 0) window.push_back(verify::describe(attachment_.messages[message_ - 1]));
    if (message_ < attachment_.messages.size()) window.push_back(verify::describe(attachment_.messages[message_]));
    findings_.add(std::move(rule), std::move(what), std::move(window));
  }

  const Truth& truth_;
  const WatchAttachment& attachment_;
  int64_t start_ = 1;
  std::vector<Expected> expected_;
  size_t message_ = 0;    // index of the message being checked
  size_t next_ = 0;       // index in expected_ after the last event that came
  size_t promised_ = 0;   // index in expected_ after the last event covered by progress
  int64_t last_ = 0;      // revision of the last event
  int64_t closed_ = 0;    // last revision of the previous message, which no later message may continue
  int64_t header_ = 0;    // highest header revision so far
  int64_t progress_ = 0;  // highest progress revision so far
  bool pending_ = false;  // the next message must continue the fragments
  bool canceled_ = false;
  Findings findings_;
};

// First revision that a client still needs after the message; all earlier ones were delivered completely.
int64_t next_after(const WatchMessage& message) {
  switch (message.kind) {
    case WatchMessage::Kind::Created: return 0;
    case WatchMessage::Kind::Progress: return message.header_revision + 1;
    case WatchMessage::Kind::Canceled: return message.compact_revision;
    case WatchMessage::Kind::Events: break;
  }
  if (message.events.empty()) return 0;
  const int64_t last = message.events.back().now.mod_revision;
  return message.more_fragments ? last : last + 1;
}

// Checks that successive attachments of one watcher neither skip nor repeat a revision.
class Resumption {
 public:
  explicit Resumption(const Truth& truth) : truth_(truth) {}

  void check(const WatchAttachment& attachment) {
    const std::optional<int64_t> first = first_revision(attachment);
    if (!first) return;
    if (next_) {
      check_gap(attachment, *first);
    } else {
      next_ = *first;
    }
    const int64_t resumed = *next_;
    for (const WatchMessage& message : attachment.messages) {
      for (const WatchEvent& event : message.events) {
        if (event.now.mod_revision < resumed) {
          findings_.add("resumable",
                        fmt::format("revision {} comes again, although everything before {} was delivered",
                                    event.now.mod_revision, resumed),
                        {describe(attachment), verify::describe(message)});
        }
      }
      next_ = std::max(*next_, next_after(message));
    }
  }

  std::vector<Violation> take() { return findings_.take(); }

 private:
  void check_gap(const WatchAttachment& attachment, int64_t first) {
    const int64_t end = std::min(first, truth_.revision() + 1);
    for (int64_t revision = std::max<int64_t>(*next_, 2); revision < end; ++revision) {
      for (const Change& change : truth_.changes(revision)) {
        if (!matches(attachment, change)) continue;
        findings_.add(
            "resumable",
            fmt::format("revision {} is missed: the watch resumes at {} instead of {}", revision, first, *next_),
            {describe(attachment), "without " + verify::describe(change)});
      }
    }
  }

  const Truth& truth_;
  std::optional<int64_t> next_;  // first revision that is not delivered yet
  Findings findings_;
};

}  // namespace

std::vector<Violation> check_watch(const Truth& truth, const WatchAttachment& attachment) {
  return WatchChecker(truth, attachment).run();
}

std::vector<Violation> check_resumption(const Truth& truth, const std::vector<WatchAttachment>& attachments) {
  Resumption resumption(truth);
  for (const WatchAttachment& attachment : attachments) resumption.check(attachment);
  return resumption.take();
}

std::string describe(const WatchMessage& message) {
  const std::string when = describe(message.at);
  switch (message.kind) {
    case WatchMessage::Kind::Created: return fmt::format("{} created at {}", when, message.header_revision);
    case WatchMessage::Kind::Progress: return fmt::format("{} progress to {}", when, message.header_revision);
    case WatchMessage::Kind::Canceled:
      return fmt::format("{} canceled, compacted at {}", when, message.compact_revision);
    case WatchMessage::Kind::Events: break;
  }
  std::string text = fmt::format("{} at {}{}:", when, message.header_revision, message.more_fragments ? " (more)" : "");
  constexpr size_t kMost = 5;
  for (size_t i = 0; i < std::min(kMost, message.events.size()); ++i) text += " " + describe(message.events[i]) + ";";
  if (message.events.size() > kMost) text += fmt::format(" and {} more", message.events.size() - kMost);
  return text;
}

}  // namespace witan::verify
