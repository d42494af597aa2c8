#include "recipes/placement/routed_call.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/message_codec.h"
#include "recipes/placement/routes.h"

namespace witan::placement {
namespace {

// The table is read again after pauses that double between these limits. A hand-over takes a few milliseconds.
constexpr Duration kFirstLook = milliseconds(1);
constexpr Duration kLatestLook = milliseconds(50);

struct PartitionCallFormat : MessageFormat {
  static constexpr size_t kMaxElements = kMaxKeysOfCall;

  static void fields(auto& v, Is<PartitionCall> auto& m) {
    v.field(1, m.placement);
    v.field(2, m.partition);
    v.field(3, m.state);
    v.field(4, m.keys);
    v.field(5, m.body);
  }
};

// One call of call_partitions(). The callbacks of the caller own the object.
class Scatter {
 public:
  using Self = std::shared_ptr<Scatter>;

  Scatter(messaging::Caller& caller, RouteLookup lookup, RoutedSpec spec,
          Function<void(Result<std::vector<RoutedPart>>)> done)
      : caller_(caller), lookup_(std::move(lookup)), spec_(std::move(spec)), done_(std::move(done)) {}

  static void start(const Self& self) {
    self->send_all(self);
    self->pause(self);
  }
  void cancel() {
    spec_.deadline = {};
    caller_.cancel(pause_);
  }

 private:
  struct Part {
    RoutedPart result;
    messaging::CallId call = 0;  // of the present attempt
    size_t attempts = 0;
    bool abandoned = false;  // the present attempt was cancelled, because its member has lost the replica
    bool in_doubt = false;   // an earlier attempt may have run
    bool ended = false;
  };

  // The pause is a wait of the caller, so that Caller::cancel_all() ends this operation, too.
  void pause(const Self& self) {
    const Instant now = caller_.loop().now();
    const Instant until = open_ == 0 ? now : std::min(now + interval_, spec_.deadline);
    interval_ = std::min(2 * interval_, kLatestLook);
    pause_ = caller_.await_view({.members = SIZE_MAX, .deadline = until}, [self, until](const Result<>& view) {
      // A messenger whose keys are refused ends each wait at once.
      if (!view && view.error().code != Code::Unavailable) self->failure_ = view.error();
      if (self->caller_.loop().now() < until) self->spec_.deadline = {};
      self->look(self);
    });
  }

  // One round after a pause: sends the parts that are due, and pauses again or finishes.
  void look(const Self& self) {
    if (!done_) return;
    if (caller_.loop().now() >= spec_.deadline) give_up();
    send_all(self);
    open_ == 0 ? finish() : pause(self);
  }

  // Makes a part for each partition of the keys.
  void split(uint32_t partitions) {
    std::map<PartitionId, std::vector<std::string>> keys;
    for (std::string& key : spec_.keys) keys[partition_of(key, partitions)].push_back(std::move(key));
    for (auto& [partition, own] : keys) {
      const Error none{Code::Unavailable, "no replica in the wanted state is known"};
      parts_.push_back({.result = {.partition = partition, .keys = std::move(own), .reply = none}});
    }
    open_ = parts_.size();
    failure_.reset();
    is_split_ = true;
  }

  void send_all(const Self& self) {
    if (!is_split_ && open_ > 0) {
      const Result<uint32_t> partitions = lookup_.partitions();
      if (partitions) split(*partitions);
      if (!partitions) failure_ = partitions.error();
      if (failure_ && failure_->code != Code::Unavailable) open_ = 0;
    }
    for (size_t i = 0; i < parts_.size(); ++i) {
      if (!parts_[i].ended && (parts_[i].call == 0 || spec_.idempotent)) send(self, i);
    }
  }

  // Sends a part to its next replica. A running attempt is only cancelled, if its member has lost the replica.
  void send(const Self& self, size_t index) {
    Part& part = parts_[index];
    const Result<std::vector<std::string>> ids = lookup_.ids(part.result.partition, spec_.state);
    if (part.call != 0) {
      part.abandoned = ids && std::ranges::count(*ids, part.result.member) == 0;
      if (part.abandoned) caller_.cancel(part.call);
      return;
    }
    if (!ids) return end(part, ids.error());
    if (ids->empty()) return;
    std::string body = encode_call({.placement = spec_.placement,
                                    .partition = part.result.partition,
                                    .state = spec_.state,
                                    .keys = {part.result.keys.begin(), part.result.keys.end()},
                                    .body = spec_.body});
    Result<> fits = messaging::check_size("body with its keys", body.size(), messaging::kMaxBody);
    if (part.result.keys.size() > kMaxKeysOfCall) {
      fits = fail(Code::Invalid, fmt::format("more than {} of the keys belong to one partition", kMaxKeysOfCall));
    }
    if (!fits) return end(part, fits.error());
    part.result.member = (*ids)[(spec_.turn + part.attempts++) % ids->size()];
    part.call = caller_.call(
        {.name = part.result.member, .method = spec_.method, .body = std::move(body), .deadline = spec_.deadline},
        [self, index](messaging::Answer answer) { self->on_answer(self->parts_[index], std::move(answer)); });
  }

  // Whether another attempt is safe and can succeed.
  bool may_repeat(const Part& part, const messaging::Answer& answer) const {
    const auto& [fate, result] = answer.outcome;
    if (result) return false;
    const Code code = result.error().code;
    if (fate == messaging::Fate::Ran) return code == kNotOwner;
    if (fate == messaging::Fate::Unknown) return spec_.idempotent && (code != Code::Timeout || part.abandoned);
    // A member that answers NotFound lacks the method. A member that the messenger does not know may still join.
    const bool lacks_method = code == Code::NotFound && !answer.member.empty();
    return !lacks_method && code != Code::Invalid;
  }

  void on_answer(Part& part, messaging::Answer answer) {
    const bool again = may_repeat(part, answer);
    part.call = 0;
    part.abandoned = false;
    auto& [fate, result] = answer.outcome;
    if (again) {
      part.in_doubt = part.in_doubt || fate == messaging::Fate::Unknown;
      part.result.reply = std::move(result);
      return;
    }
    end(part, std::move(result));
    if (open_ == 0) finish();
  }

  void end(Part& part, Result<std::string> result) {
    CHECK(!part.ended && open_ > 0);
    part.result.reply = std::move(result);
    part.ended = true;
    --open_;
  }

  // Ends the open parts at the deadline.
  void give_up() {
    if (!is_split_) open_ = 0;
    for (Part& part : parts_) {
      if (part.call != 0) caller_.cancel(part.call);
      if (part.ended) continue;
      const std::string text = fmt::format("no replica of partition {} took the call in time: {}",
                                           part.result.partition, failure_.value_or(part.result.reply.error()).message);
      end(part, Error{part.in_doubt ? Code::Timeout : Code::Unavailable, text});
    }
  }

  void finish() {
    if (!done_) return;
    auto done = std::exchange(done_, nullptr);
    std::vector<RoutedPart> results;
    results.reserve(parts_.size());
    for (Part& part : parts_) results.push_back(std::move(part.result));
    caller_.cancel(pause_);
    is_split_ ? done(std::move(results)) : done(*failure_);
  }

  messaging::Caller& caller_;
  const RouteLookup lookup_;
  RoutedSpec spec_;
  Function<void(Result<std::vector<RoutedPart>>)> done_;  // null after the end
  bool is_split_ = false;
  std::optional<Error> failure_;  // of the table or of the messenger
  std::vector<Part> parts_;
  size_t open_ = 1;  // parts without a result; 1 until the keys are split
  messaging::CallId pause_ = 0;
  Duration interval_ = kFirstLook;
};

}  // namespace

std::string encode_call(const PartitionCall& call) {
  return std::string(MessageCodec<PartitionCallFormat>::encode(call).view());
}

bool decode_call(std::string_view bytes, PartitionCall& call) {
  return MessageCodec<PartitionCallFormat>::decode(bytes, call);
}

Task call_partitions(messaging::Caller& caller, RouteLookup lookup, RoutedSpec spec,
                     Function<void(Result<std::vector<RoutedPart>>)> done) {
  const auto scatter = std::make_shared<Scatter>(caller, std::move(lookup), std::move(spec), std::move(done));
  Scatter::start(scatter);
  return [weak = std::weak_ptr(scatter)] {
    if (const auto running = weak.lock()) running->cancel();
  };
}

}  // namespace witan::placement
