#include "witan/group.h"

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "client/connection/group.h"
#include "client/library/boot_clock.h"
#include "client/library/engine.h"
#include "client/library/lease_stops.h"
#include "client/library/view_waits.h"

namespace witan {
namespace library {

// The latest view of a group, written by the loop and awaited by user threads.
class LatestView {
 public:
  explicit LatestView(const LeaseStops& stops) : stops_(stops) {}

  // `lease` is the lease of this program's membership, if any.
  void set(GroupView view, client::LeaseId lease) {
    {
      const std::lock_guard lock(mutex_);
      view_ = std::move(view);
      lease_ = lease;
    }
    changed_.notify_all();
  }
  void end(Error error) {
    {
      const std::lock_guard lock(mutex_);
      error_ = std::move(error);
    }
    changed_.notify_all();
  }

  GroupView get() const {
    const std::lock_guard lock(mutex_);
    return checked_view();
  }
  Result<GroupView> next(const GroupView& known, const Wait& wait) {
    std::unique_lock lock(mutex_);
    const auto differs = [&] { return view_.number != known.number || self() != known.self; };
    changed_.wait_for(lock, wait.stop(), wait.limit(), [&] { return error_ || differs(); });
    if (error_) return *error_;
    if (!differs()) return Error{Code::Timeout, "the wait ended before there was a new view of the group"};
    return checked_view();
  }

  // Whether next() would return at once.
  bool has_news(Revision number, std::optional<size_t> own_index) const {
    const std::lock_guard lock(mutex_);
    return error_ || view_.number != number || self() != own_index;
  }
  Result<GroupView> view_or_error() const {
    const std::lock_guard lock(mutex_);
    if (error_) return *error_;
    return checked_view();
  }

  const ViewWaits waits;

 private:
  // Compares the clock with the deadline of the lease, because after a pause a thread can read a view before the loop
  // detects the loss. Both functions require mutex_.
  std::optional<size_t> self() const { return stops_.remaining(lease_) > Duration::zero() ? view_.self : std::nullopt; }
  GroupView checked_view() const {
    GroupView view = view_;
    view.self = self();
    return view;
  }

  const LeaseStops& stops_;
  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  GroupView view_;
  client::LeaseId lease_ = 0;
  std::optional<Error> error_;
};

// Passes the views of a group to LatestView. Lives on the loop.
class GroupFollower {
 public:
  GroupFollower(client::Api& api, const std::string& name, std::optional<Membership> membership, LeaseStops& stops,
                std::shared_ptr<LatestView> latest)
      : stops_(stops), latest_(std::move(latest)) {
    client::Group::Handlers handlers;
    handlers.on_change = [this] { on_change(); };
    handlers.on_end = [this](Error error) { on_end(std::move(error)); };
    if (!membership) {
      group_ = std::make_unique<client::Group>(api, name, std::move(handlers));
      return;
    }
    client::GroupEntry entry{std::move(membership->address), std::move(membership->data), membership->ttl};
    group_ = std::make_unique<client::Group>(api, name, std::move(entry), std::move(handlers));
    client::Session& session = *group_->session();
    const auto set_deadline = [this, &session](client::LeaseId lease) {
      stops_.set_deadline(lease, session.deadline());
    };
    session.listen({.on_lost = [this](client::LeaseId lease) { stops_.lose(lease); },
                    .on_granted = set_deadline,
                    .on_renewed = set_deadline});
  }
  ~GroupFollower() {
    if (group_->session() != nullptr) stops_.lose(group_->session()->lease());
    stop_view();
  }
  GroupFollower(const GroupFollower&) = delete;
  GroupFollower& operator=(const GroupFollower&) = delete;

  client::Group& group() { return *group_; }

 private:
  void on_change() {
    const client::GroupView& known = group_->view();
    if (known.number == 0) return;
    GroupView view{.number = known.number, .members = {}, .self = group_->self(), .stop_token = {}};
    for (const client::GroupMember& member : known.members) {
      view.members.push_back({member.address, member.data, member.joined});
    }
    const std::stop_source outdated = std::exchange(stop_, std::stop_source());
    const client::LeaseId outdated_lease = std::exchange(lease_, view.self ? group_->session()->lease() : 0);
    const LeaseStops::StopId outdated_id = stop_id_;
    view.stop_token = stop_.get_token();
    if (view.self) stop_id_ = stops_.add(lease_, stop_);
    latest_->set(std::move(view), lease_);
    latest_->waits.notify();
    request_stop(outdated, outdated_lease, outdated_id);
  }

  void on_end(Error error) {
    latest_->end(std::move(error));
    latest_->waits.notify();
    stop_view();
  }

  void stop_view() { request_stop(stop_, lease_, stop_id_); }
  // Requests the stop on the thread of LeaseStops, because stop callbacks run user code.
  void request_stop(const std::stop_source& stop, client::LeaseId lease, LeaseStops::StopId id) {
    if (lease != 0) stops_.remove(lease, id);
    stops_.add(0, stop);
  }

  LeaseStops& stops_;
  const std::shared_ptr<LatestView> latest_;
  std::unique_ptr<client::Group> group_;
  std::stop_source stop_;           // of the latest view
  client::LeaseId lease_ = 0;       // the loss of this lease also triggers stop_; 0: none
  LeaseStops::StopId stop_id_ = 0;  // of stop_ and lease_
};

// All functions may be called from any thread.
class GroupState {
 public:
  GroupState(const std::shared_ptr<Engine>& engine, const std::string& name, std::optional<Membership> membership)
      : latest_(std::make_shared<LatestView>(engine->stops())),
        follower_(engine, [name, membership = checked(std::move(membership)), &stops = engine->stops(),
                           latest = latest_](client::Api& api) mutable {
          return std::make_unique<GroupFollower>(api, name, std::move(membership), stops, std::move(latest));
        }) {}

  Engine& engine() const { return follower_.engine(); }
  LatestView& latest() const { return *latest_; }
  Watch on_next(const GroupView& known, Callback<GroupView> done) const {
    return latest_->waits.add<GroupView>(
        follower_.shared_engine(),
        [latest = latest_, number = known.number, self = known.self] { return latest->has_news(number, self); },
        [latest = latest_] { return latest->view_or_error(); }, std::move(done));
  }
  // Runs `task` on the loop. Has no effect in a forked child.
  void run(Function<void(client::Group&)> task) {
    if (engine().forked()) return;
    follower_.run([task = std::move(task)](GroupFollower& follower) mutable { task(follower.group()); });
  }

 private:
  // Returns nothing if the membership is invalid. Every call of the group then fails.
  std::optional<Membership> checked(std::optional<Membership> membership) {
    if (!membership || membership->address.find('\n') == std::string::npos) return membership;
    latest_->end({Code::Invalid, "the address of a member of a group must not contain a line feed"});
    return std::nullopt;
  }

  const std::shared_ptr<LatestView> latest_;
  OnLoop<GroupFollower> follower_;
};

}  // namespace library

Group::Group(const Client& client, const std::string& name, Membership membership)
    : state_(std::make_unique<library::GroupState>(client.engine_, name, std::move(membership))) {}
Group::Group(const Client& client, const std::string& name)
    : state_(std::make_unique<library::GroupState>(client.engine_, name, std::nullopt)) {}
Group::~Group() = default;
Group::Group(Group&&) noexcept = default;
Group& Group::operator=(Group&&) noexcept = default;

Result<GroupView> Group::next(const GroupView& known, const Wait& wait) const {
  if (auto refused = state_->engine().refusal()) return *std::move(refused);
  return state_->latest().next(known, wait);
}

Watch Group::on_next(const GroupView& known, Callback<GroupView> done) const {
  return state_->on_next(known, std::move(done));
}

GroupView Group::view() const { return state_->engine().forked() ? GroupView() : state_->latest().get(); }

std::chrono::nanoseconds Group::age() const {
  const auto ask = [this](client::Api&, library::Done<Duration> done) {
    state_->run([done = std::move(done)](const client::Group& group) mutable {
      const Instant confirmed = group.confirmed();
      done(confirmed == Instant() ? Wait::kForever : library::boot_now() - confirmed);
    });
  };
  return state_->engine().wait<Duration>(ask).value_or(Wait::kForever);
}

void Group::update(std::string data) const {
  state_->run([data = std::move(data)](client::Group& group) mutable { group.update(std::move(data)); });
}

void Group::leave() const {
  state_->run([](client::Group& group) { group.leave(); });
}

}  // namespace witan
