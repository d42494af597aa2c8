// Messenger: the public API for calls and broadcasts in a group. Delegates to MessengerCalls for outgoing calls, to
// MessengerService for incoming calls, and to MessengerControl for the keys in the cluster.
#include "witan/messenger.h"

#include <algorithm>
#include <future>
#include <new>
#include <optional>
#include <variant>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/session_state.h"
#include "recipes/messaging/format.h"
#include "recipes/messaging/gather.h"
#include "recipes/messaging/library/calls.h"
#include "recipes/messaging/library/control.h"
#include "recipes/messaging/library/service.h"

namespace witan {
namespace library {

static_assert(kMaxCallBody == messaging::kMaxBody && kMaxBroadcastBody == messaging::kMaxBroadcast);

// All functions may be called from any thread.
class MessengerState {
 public:
  // An operation of MessengerCalls, with the size of its bodies.
  template <class T>
  struct Checked {
    MessengerCalls::Operation<T> operation;
    size_t bytes = 0;
  };

  MessengerState(std::shared_ptr<SessionState> session, std::string group, MessengerOptions options)
      : session_(std::move(session)), group_(std::move(group)), options_(std::move(options)), calls_(start_calls()) {
    if (!calls_) return;
    control_.emplace(session_->shared_engine(), [session = session_, group = group_, options = options_,
                                                 calls = *calls_, started = started_](client::Api&) {
      return std::make_unique<MessengerControl>(session->on_loop(), group, options, calls, started);
    });
  }
  // A forked child leaks the handlers, because their destructors would use the threads of the parent. These threads
  // still own the calls and the service.
  ~MessengerState() {
    if (engine().forked()) {
      [[maybe_unused]] auto* leaked = new (std::nothrow) std::shared_ptr(methods_);
      return;  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): see above
    }
    methods_->close();
    if (calls_) (*calls_)->end();
  }
  MessengerState(const MessengerState&) = delete;
  MessengerState& operator=(const MessengerState&) = delete;

  void handle(const std::string& method, std::variant<Handler, DeferredHandler> handler) {
    if (!refusal()) methods_->set(method, engine().adopt(std::move(handler)));
  }

  Watch subscribe(Callback<GroupEvent> on_event) {
    if (auto refused = refusal()) return calling_back(std::move(on_event))(*std::move(refused)), Watch();
    return (*calls_)->subscribe(std::move(on_event));
  }

  // ---- Operations on the loop of the calls
  Result<std::shared_ptr<MessengerCalls>> calls() const {
    if (auto refused = refusal()) return *std::move(refused);
    return calls_;
  }
  template <class T>
  Result<T> wait(Result<Checked<T>> checked, const Wait& wait) {
    if (auto refused = refusal()) return *std::move(refused);
    return (*calls_)->wait<T>(TRY(std::move(checked)).operation, wait);
  }
  template <class T>
  void begin(Result<Checked<T>> checked, const Wait& wait, Callback<T> done) {
    if (auto refused = refusal()) checked = *std::move(refused);
    if (!checked) return calling_back(std::move(done))(std::move(checked).error());
    (*calls_)->begin<T>(std::move(checked->operation), checked->bytes, wait, std::move(done));
  }

  // ---- Operations on the loop of the engine
  void start(const Wait& wait, Done<Peer> done) {
    if (auto refused = refusal()) return done(*std::move(refused));
    if (started_->exchange(true)) return done(fail(Code::Refused, "the messenger is started already"));
    auto service =
        MessengerService::start(session_->shared_engine(), methods_, group_, options_, (*calls_)->credentials());
    if (!service) {
      *started_ = false;
      return done(std::move(service).error());
    }
    control<Peer>(std::move(done), [service = *std::move(service), wait](MessengerControl& control, Done<Peer> then) {
      control.start(service, wait, std::move(then));
    });
  }
  void leave(const Wait& wait, Done<void> done) {
    if (auto refused = refusal()) return done(*std::move(refused));
    control<void>(std::move(done),
                  [wait](MessengerControl& control, Done<void> then) { control.leave(wait, std::move(then)); });
  }
  void broadcast(std::string topic, std::string body, Done<Revision> done) {
    if (auto refused = refusal()) return done(*std::move(refused));
    Result<> valid = messaging::check_name("topic", topic);
    if (valid) valid = messaging::check_size("broadcast", body.size(), kMaxBroadcastBody);
    if (!valid) return done(std::move(valid).error());
    control<Revision>(std::move(done), [topic = std::move(topic), body = std::move(body), timeout = engine().timeout()](
                                           MessengerControl& control, Done<Revision> then) mutable {
      control.broadcaster().send(std::move(topic), std::move(body), timeout, std::move(then));
    });
  }

  // Returns a Done that passes its result to `callback` on the callback thread; in a forked child at once.
  template <class T>
  Done<T> calling_back(Callback<T> callback) {
    if (engine().forked()) return callback;
    return [&engine = engine(), callback = std::move(callback)](Result<T> result) mutable {
      engine.call_back([callback = std::move(callback), result = std::move(result)]() mutable {
        run_callback(callback, std::move(result));
      });
    };
  }

 private:
  Engine& engine() const { return session_->engine(); }
  std::optional<Error> refusal() const { return calls_ ? engine().refusal() : calls_.error(); }

  Result<std::shared_ptr<MessengerCalls>> start_calls() const {
    if (auto refused = engine().refusal()) return *std::move(refused);
    TRY(messaging::check_name("name of a group", group_));
    if (!options_.id.empty()) TRY(messaging::check_name("id of a member", options_.id));
    auto credentials = TRY(load_group_credentials(options_.tls));
    return MessengerCalls::start(session_->shared_engine(), {.group = group_, .id = options_.id},
                                 std::move(credentials));
  }

  template <class T>
  void control(Done<T> done, Function<void(MessengerControl&, Done<T>)> task) {
    control_->run([task = std::move(task), done = Completion<T>(std::move(done))](MessengerControl& control) mutable {
      task(control, std::move(done));
    });
  }

  const std::shared_ptr<SessionState> session_;  // outlives control_
  const std::string group_;
  const MessengerOptions options_;
  const std::shared_ptr<MethodTable> methods_ = std::make_shared<MethodTable>();
  const MessengerControl::Started started_ = std::make_shared<std::atomic<bool>>(false);
  const Result<std::shared_ptr<MessengerCalls>> calls_;
  std::optional<OnLoop<MessengerControl>> control_;  // empty if calls_ is an error
};

namespace {

template <class T>
using CheckedCall = Result<MessengerState::Checked<T>>;

// Calls `begin` with a Done, and waits for its result.
template <class T, class Begin>
Result<T> wait_for_messenger(Begin begin) {
  std::promise<Result<T>> promise;
  std::future<Result<T>> result = promise.get_future();
  begin([promise = std::move(promise)](Result<T> value) mutable { promise.set_value(std::move(value)); });
  return result.get();
}

CheckedCall<std::vector<Peer>> members_operation(size_t count) {
  auto operation = [count](messaging::Caller& caller, Instant deadline, Done<std::vector<Peer>> done) -> Task {
    const messaging::CallId id = caller.await_view(
        {.members = count, .deadline = deadline}, [&caller, count, done = std::move(done)](Result<> view) mutable {
          if (!view) return done(std::move(view).error());
          const size_t known = caller.directory().size();
          if (known >= count) return done(peers_of(caller.directory().members()));
          done(fail(Code::Timeout, fmt::format("the wait ended while the group had {} of {} members", known, count)));
        });
    return [&caller, id] { caller.cancel(id); };
  };
  return MessengerState::Checked<std::vector<Peer>>{operation};
}

messaging::CallSpec::Target target_of(To::Kind kind) {
  using Target = messaging::CallSpec::Target;
  return kind == To::Kind::Member ? Target::Member : kind == To::Kind::Any ? Target::Any : Target::Key;
}

CheckedCall<Reply> call_operation(To to, std::string method, std::string body) {
  TRY(messaging::check_name("method", method));
  TRY(messaging::check_size("body", body.size(), kMaxCallBody));
  if (to.kind == To::Kind::Member) TRY(messaging::check_name("id of a member", to.name));
  const size_t bytes = body.size() + to.name.size();
  messaging::CallSpec spec{target_of(to.kind), std::move(to.name), std::move(method), std::move(body), to.repeats, {}};
  auto operation = [spec = std::move(spec)](messaging::Caller& caller, Instant deadline, Done<Reply> done) mutable {
    spec.deadline = deadline;
    const messaging::CallId id =
        caller.call(std::move(spec), [done = std::move(done)](messaging::Answer answer) mutable {
          Result<std::string>& result = answer.outcome.result;
          result ? done(Reply{std::move(answer.member), *std::move(result)}) : done(std::move(result).error());
        });
    return Task([&caller, id] { caller.cancel(id); });
  };
  return MessengerState::Checked<Reply>{std::move(operation), bytes};
}

messaging::GatherSpec::Need need_of(Need need) {
  switch (need) {
    case Need::Partial: return messaging::GatherSpec::Need::Partial;
    case Need::All: return messaging::GatherSpec::Need::All;
    case Need::First: return messaging::GatherSpec::Need::First;
    case Need::Quorum: return messaging::GatherSpec::Need::Quorum;
  }
  return messaging::GatherSpec::Need::All;
}

CheckedCall<Gathered> gather_operation(std::string method, std::string body,
                                       std::optional<std::map<std::string, std::string>> bodies, Need need) {
  TRY(messaging::check_name("method", method));
  TRY(messaging::check_size("body", body.size(), kMaxCallBody));
  size_t bytes = body.size();
  if (bodies) {
    for (const auto& [id, own] : *bodies) {
      TRY(messaging::check_name("id of a member", id));
      TRY(messaging::check_size("body", own.size(), kMaxCallBody));
      bytes += own.size();
    }
  }
  messaging::GatherSpec spec{std::move(method), std::move(body), std::move(bodies), need_of(need), {}};
  auto operation = [spec = std::move(spec)](messaging::Caller& caller, Instant deadline, Done<Gathered> done) mutable {
    spec.deadline = deadline;
    return messaging::gather(caller, std::move(spec),
                             [done = std::move(done)](Result<messaging::Gathered> all) mutable {
                               if (!all) return done(std::move(all).error());
                               Gathered gathered{.replies = {}, .missing = std::move(all->missing)};
                               for (auto& [id, reply] : all->replies)
                                 gathered.replies.push_back({std::move(id), std::move(reply)});
                               done(std::move(gathered));
                             });
  };
  return MessengerState::Checked<Gathered>{std::move(operation), bytes};
}

}  // namespace

Result<std::shared_ptr<MessengerCalls>> calls_of(const Messenger& messenger) {
  return Access::state(messenger).calls();
}

}  // namespace library

const Peer* peer_for(const std::vector<Peer>& members, std::string_view key) {
  const auto best = std::ranges::max_element(members, {}, [hash = messaging::hash_of(key)](const Peer& peer) {
    return messaging::rank(messaging::hash_of(peer.id), hash);
  });
  return best == members.end() ? nullptr : &*best;
}

Messenger::Messenger(const Session& session, const std::string& group, MessengerOptions options)
    : state_(std::make_unique<library::MessengerState>(library::Access::state(session), group, std::move(options))) {}
Messenger::~Messenger() = default;
Messenger::Messenger(Messenger&&) noexcept = default;
Messenger& Messenger::operator=(Messenger&&) noexcept = default;

void Messenger::handle(const std::string& method, Handler handler) const { state_->handle(method, std::move(handler)); }
void Messenger::handle(const std::string& method, DeferredHandler handler) const {
  state_->handle(method, std::move(handler));
}

Result<Peer> Messenger::start(const Wait& wait) const {
  return library::wait_for_messenger<Peer>([&](library::Done<Peer> done) { state_->start(wait, std::move(done)); });
}
void Messenger::start(const Wait& wait, Callback<Peer> done) const {
  state_->start(wait, state_->calling_back(std::move(done)));
}

Result<> Messenger::leave(const Wait& wait) const {
  return library::wait_for_messenger<void>([&](library::Done<void> done) { state_->leave(wait, std::move(done)); });
}
void Messenger::leave(const Wait& wait, Callback<void> done) const {
  state_->leave(wait, state_->calling_back(std::move(done)));
}

Result<std::vector<Peer>> Messenger::members(const Wait& wait, size_t count) const {
  return state_->wait(library::members_operation(count), wait);
}
void Messenger::members(const Wait& wait, size_t count, Callback<std::vector<Peer>> done) const {
  state_->begin(library::members_operation(count), wait, std::move(done));
}

Result<Reply> Messenger::call(To to, std::string method, std::string body, const Wait& wait) const {
  return state_->wait(library::call_operation(std::move(to), std::move(method), std::move(body)), wait);
}
void Messenger::call(To to, std::string method, std::string body, const Wait& wait, Callback<Reply> done) const {
  state_->begin(library::call_operation(std::move(to), std::move(method), std::move(body)), wait, std::move(done));
}

Result<Gathered> Messenger::gather(std::string method, std::string body, const Wait& wait, Need need) const {
  return state_->wait(library::gather_operation(std::move(method), std::move(body), std::nullopt, need), wait);
}
void Messenger::gather(std::string method, std::string body, const Wait& wait, Need need,
                       Callback<Gathered> done) const {
  state_->begin(library::gather_operation(std::move(method), std::move(body), std::nullopt, need), wait,
                std::move(done));
}

Result<Gathered> Messenger::scatter(std::string method, std::map<std::string, std::string> bodies, const Wait& wait,
                                    Need need) const {
  return state_->wait(library::gather_operation(std::move(method), {}, std::move(bodies), need), wait);
}
void Messenger::scatter(std::string method, std::map<std::string, std::string> bodies, const Wait& wait, Need need,
                        Callback<Gathered> done) const {
  state_->begin(library::gather_operation(std::move(method), {}, std::move(bodies), need), wait, std::move(done));
}

Result<Revision> Messenger::broadcast(std::string topic, std::string body) const {
  return library::wait_for_messenger<Revision>(
      [&](library::Done<Revision> done) { state_->broadcast(std::move(topic), std::move(body), std::move(done)); });
}
void Messenger::broadcast(std::string topic, std::string body, Callback<Revision> done) const {
  state_->broadcast(std::move(topic), std::move(body), state_->calling_back(std::move(done)));
}

Watch Messenger::subscribe(Callback<GroupEvent> on_event) const { return state_->subscribe(std::move(on_event)); }

}  // namespace witan
