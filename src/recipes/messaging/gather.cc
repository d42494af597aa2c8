#include "recipes/messaging/gather.h"

#include <cstddef>
#include <memory>

#include <fmt/format.h>

namespace witan::messaging {
namespace {

// One call of gather(). The callbacks of its operations own the object.
class Gathering {
 public:
  using Shared = std::shared_ptr<Gathering>;

  Gathering(Caller& caller, GatherSpec spec, Function<void(Result<Gathered>)> done)
      : caller_(caller), spec_(std::move(spec)), done_(std::move(done)) {}

  static void start(const Shared& self) {
    const Caller::ViewWait wait{
        .members = self->spec_.bodies ? 0u : 1u, .deadline = self->spec_.deadline, .brief = true};
    self->wait_ = self->caller_.await_view(
        wait, [self](const Result<>& view) { view ? scatter(self) : self->finish(view.error()); });
  }

  void cancel() {
    spec_.deadline = {};
    caller_.cancel(wait_);
    while (!open_.empty()) caller_.cancel(open_.begin()->second);
  }

 private:
  static void scatter(const Shared& self) {
    GatherSpec& spec = self->spec_;
    const auto call = [&](const std::string& id, std::string body) {
      self->open_[id] =
          self->caller_.call({.name = id, .method = spec.method, .body = std::move(body), .deadline = spec.deadline},
                             [self, id](Answer answer) { self->on_outcome(id, std::move(answer.outcome)); });
    };
    if (spec.bodies) {
      for (auto& [id, body] : *spec.bodies) call(id, std::move(body));
    } else {
      for (const Member& member : self->caller_.directory().members()) call(member.id, spec.body);
    }
    self->total_ = self->open_.size();
    if (self->total_ == 0) self->finish(Error{Code::NotFound, "there are no members to call"});
  }

  size_t needed() const {
    switch (spec_.need) {
      case GatherSpec::Need::Partial: return 0;
      case GatherSpec::Need::All: return total_;
      case GatherSpec::Need::First: return 1;
      case GatherSpec::Need::Quorum: return total_ / 2 + 1;
    }
    return total_;
  }

  void on_outcome(const std::string& id, Outcome outcome) {
    open_.erase(id);
    if (!done_) return;
    may_have_run_ = may_have_run_ || outcome.fate != Fate::NotRun;
    if (outcome.result) {
      gathered_.replies.emplace_back(id, *std::move(outcome.result));
    } else {
      if (!first_failure_) first_failure_ = outcome.result.error();
      gathered_.missing.emplace(id, std::move(outcome.result).error());
    }
    const size_t replies = gathered_.replies.size();
    if (replies + open_.size() < needed()) return finish(too_few());
    if (spec_.need == GatherSpec::Need::Partial ? !open_.empty() : replies < needed()) return;
    for (const auto& [late, call] : open_) {
      gathered_.missing.emplace(late, Error{Code::Timeout, fmt::format("the reply of member {} was not needed", late)});
    }
    finish(std::move(gathered_));
  }

  Error too_few() const {
    const bool certain = (!may_have_run_ && open_.empty()) || first_failure_->code == Code::Timeout;
    return {certain ? first_failure_->code : Code::Unknown,
            fmt::format("{} of {} members must reply, and {} did not; {}", needed(), total_, gathered_.missing.size(),
                        first_failure_->message)};
  }

  void finish(Result<Gathered> result) { std::exchange(done_, nullptr)(std::move(result)); }

  Caller& caller_;
  GatherSpec spec_;
  Function<void(Result<Gathered>)> done_;  // null once called
  CallId wait_ = 0;
  size_t total_ = 0;
  std::map<std::string, CallId> open_;  // by id: the calls without an outcome
  Gathered gathered_;
  std::optional<Error> first_failure_;
  bool may_have_run_ = false;
};

}  // namespace

Task gather(Caller& caller, GatherSpec spec, Function<void(Result<Gathered>)> done) {
  const auto gathering = std::make_shared<Gathering>(caller, std::move(spec), std::move(done));
  Gathering::start(gathering);
  return [weak = std::weak_ptr(gathering)] {
    if (const auto running = weak.lock()) running->cancel();
  };
}

}  // namespace witan::messaging
