#include "api/console/console.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "api/console/application_metrics.h"
#include "api/console/browser.h"
#include "api/console/call.h"
#include "api/console/cluster.h"
#include "api/console/report.h"
#include "api/console/survey.h"

namespace witan::console {
namespace {

// Each call may hold a few megabytes, and a page has two or three calls at a time.
constexpr size_t kMaxCalls = 64;
constexpr std::string_view kApiPath = "/ui/api/";
constexpr std::string_view kJsonType = "application/json";
constexpr std::string_view kTextType = "text/plain; charset=utf-8";

Result<> describe_visitor(const CallPtr& call) {
  call->out.field("access_control", call->context.access.enabled());
  call->out.optional("user", call->visitor.subject.empty() ? "" : auth::describe_subject(call->visitor.subject));
  if (call->visitor.is_user) call->out.optional("endpoint", call->context.options.endpoint);
  call->out.optional("access_trial", call->context.access.judge().on_trial());
  call->out.optional("confined_to", call->visitor.confined_to);
  call->finish({});
  return {};
}

// The tables may be stale without a leader, because the console must open then, too.
Result<> log_in(const CallPtr& call) {
  api::AccessControl& access = call->context.access;
  const std::string user = call->in("user").text();
  const std::string password = call->in("password").text();
  TRY(call->document.check());
  if (!access.enabled()) return fail(Code::Invalid, "access control is off, so there is no login");
  access.log_in(
      {call->visitor.remote, user, password, true}, [call, user, &access](const Result<std::string>& subject) {
        using enum api::AuditRecord::Outcome;
        const bool is_wrong = !subject && subject.error().code == Code::Refused;
        const auto failure = is_wrong ? Denied : Failed;
        access.audit({"console", "login", subject.value_or(""), call->visitor.remote, user, subject ? Done : failure});
        if (is_wrong) return call->finish(fail(Code::Invalid, "the name or the password is wrong"));
        if (!subject) return call->finish(std::unexpected(subject.error()));
        const std::optional<std::string> token = access.issue_token(*subject, api::LoginKind::Console);
        if (!token)
          return call->finish(fail(Code::Unavailable, "this member cannot sign tokens: log in at another one"));
        call->out.field("token", *token);
        call->finish({});
      });
  return {};
}

struct Endpoint {
  std::string_view name;
  Result<> (*serve)(const CallPtr& call);
};
constexpr Endpoint kEndpoints[] = {{"visitor", describe_visitor},
                                   {"login", log_in},
                                   {"logout", log_out},
                                   {"cluster", show_cluster},
                                   {"load", show_load},
                                   {"folder", list_folder},
                                   {"search", search_keys},
                                   {"list", list_keys},
                                   {"records", list_records},
                                   {"history", key_history},
                                   {"count", count_keys},
                                   {"write", write_keys},
                                   {"deleted", list_deleted_keys},
                                   {"restore", restore_keys},
                                   {"recipes", list_recipes},
                                   {"services", list_services},
                                   {"instances", list_instances},
                                   {"nodes", list_nodes},
                                   {"sessions", list_sessions},
                                   {"end_session", end_session},
                                   {"access", list_access},
                                   {"datacenters", list_datacenters},
                                   {"intentions", list_intentions}};

unsigned http_status_of(Code code) {
  switch (code) {
    case Code::Invalid: return 400;
    case Code::Refused: return 403;
    case Code::NotFound: return 404;
    case Code::OutOfRange: return 410;
    case Code::Exhausted: return 429;
    case Code::Unknown: return 504;
    default: return 503;
  }
}

// Another scheme is meant for a proxy.
std::optional<std::string_view> bearer_token_of(const api::PageRequest& request) {
  constexpr std::string_view kBearer = "Bearer ";
  if (!request.authorization.starts_with(kBearer)) return std::nullopt;
  return std::string_view(request.authorization).substr(kBearer.size());
}

}  // namespace

class Console::Impl final : private node::ChangeListener {
 public:
  using Done = Function<void(api::PageResponse)>;

  Impl(env::Loop& loop, node::Client& client, Options options, AskMember ask_member)
      : options_(std::move(options)), access_(loop, client, options_.access), turns_(loop),
        cluster_(context_, std::move(ask_member)), surveyor_(loop),
        context_{loop, client, access_, turns_, options_, registry_, cluster_, surveyor_} {}

  void serve(const api::PageRequest& request, Done done) {
    const std::string_view path = std::string_view(request.target).substr(0, request.target.find('?'));
    if (const Result<> allowed = check_sender(request, options_.hosts); !allowed) {
      return done(response(403, kTextType, allowed.error().message + '\n'));
    }
    if (!path.starts_with(kApiPath)) return done(file_response(request.method, path));
    const auto* const endpoint = std::ranges::find(kEndpoints, path.substr(kApiPath.size()), &Endpoint::name);
    if (endpoint == std::end(kEndpoints)) return done(error_response(404, "the console has no such call"));
    if (request.method != "POST") return done(wrong_method("POST"));
    if (calls_ >= kMaxCalls) return done(error_response(429, "the console has too many calls; try again"));
    if (!std::exchange(listens_, true)) {
      context_.client.listen(*this);
      context_.client.wake_for({});
    }
    ++calls_;
    Done counted = [this, done = std::move(done)](api::PageResponse page) mutable {
      --calls_;
      done(std::move(page));
    };
    // The answer follows all earlier deliveries, so the users and rights of this loop are then the member's.
    context_.client.status([this, endpoint, request, done = std::move(counted)](const node::Status& status) mutable {
      if (!access_.may_lag_behind(bearer_token_of(request).value_or("")))
        return begin(*endpoint, request, status, std::move(done));
      // The token may be from a change that another member has just answered.
      context_.client.sync([this, endpoint, request, status, done = std::move(done)](const auto& /*synced*/) mutable {
        begin(*endpoint, request, status, std::move(done));
      });
    });
  }

 private:
  friend class Console;

  // The console listens only for the users and rights.
  void on_changes(std::span<const store::ChangeBatchPtr> /*batches*/) override {}
  void on_gap(store::Revision /*from*/, store::Revision /*to*/) override {}
  void on_view(const node::View& /*view*/) override {}
  void on_stop() override {}

  void begin(const Endpoint& endpoint, const api::PageRequest& request, const node::Status& status, Done done) {
    if (!access_.enabled() && registry_.is_guarded && registry_.is_guarded()) {
      return done(error_response(503, "access control is about to be switched on; try again"));
    }
    const std::optional<Visitor> visitor = identify(request);
    if (!visitor) {
      access_.audit({"console", endpoint.name, "", request.peer.remote, "", api::AuditRecord::Outcome::Denied});
      return done(error_response(401, "the token is unknown or has expired: log in again"));
    }
    if (access_.enabled() && !access_.admit(visitor->subject)) {
      return done(error_response(429, "you exceed your rate of requests"));
    }
    const auto call = std::make_shared<Call>(context_, *visitor, request.body.empty() ? "{}" : request.body);
    call->out.open('{').field("revision", status.revision.value).field("has_leader", status.leader != kNoMember);
    call->finish = [this, &endpoint, &own = *call, done = std::move(done)](const Result<>& result) mutable {
      audit(endpoint, own, result);
      if (result) return done(response(200, kJsonType, own.out.close('}').take()));
      done(error_response(http_status_of(result.error().code), result.error().message));
    };
    if (Result<> begun = endpoint.serve(call); !begun) call->finish(std::move(begun));
  }

  // Logs all changes and all refusals.
  void audit(const Endpoint& endpoint, const Call& call, const Result<>& result) {
    using Outcome = api::AuditRecord::Outcome;
    const bool is_denied = !result && result.error().code == Code::Refused;
    const bool restores = endpoint.serve == restore_keys && !call.document.root()["forecast"];
    const bool changes = endpoint.serve == write_keys || endpoint.serve == end_session || endpoint.serve == log_out;
    if (!is_denied && !changes && !restores) return;
    const Outcome failure = is_denied ? Outcome::Denied : Outcome::Failed;
    access_.audit({"console", endpoint.name, call.visitor.subject, call.visitor.remote, call.target,
                   result ? Outcome::Done : failure});
  }

  std::optional<std::string> subject_of(const api::PageRequest& request) {
    const std::optional<std::string_view> token = bearer_token_of(request);
    if (!token || !access_.enabled()) return api::subject_of_certificate(request.peer);
    return access_.subject_of_any_token(*token);
  }

  std::optional<Visitor> identify(const api::PageRequest& request) {
    std::optional<std::string> subject = subject_of(request);
    if (!subject) return std::nullopt;
    const auth::Standing standing = access_.standing(*subject);
    Visitor visitor{.subject = std::move(*subject), .remote = request.peer.remote, .rights = standing.rights};
    visitor.is_user = api::is_user(standing);
    visitor.requester = request.requester;
    visitor.owner = standing.owner;
    const bool has_token = !auth::accessor_of(visitor.subject).empty() && standing.owner != auth::kAnonymousOwner;
    visitor.is_consul_client = has_token || request.port == api::PagePort::Consul;
    visitor.entries = entry_rules_of(visitor);
    if (request.port == api::PagePort::Consul && !access_.enabled()) confine(visitor);
    return visitor;
  }

  // Root has the right on all keys, and so needs no rules. Only the registry knows the KV root.
  EntryRules entry_rules_of(const Visitor& visitor) const {
    const Result<const discovery::View*> view = view_of(context_);
    if (!view || !visitor.is_consul_client || visitor.rights->is_root()) return {};
    return {visitor.rights, (*view)->kv_root(),
            (*view)->options().acl.key_list_policy ? auth::Verb::List : auth::Verb::Read};
  }

  // The etcd port may be closed, or may need a certificate, and then the Consul port must not be a way around that.
  void confine(Visitor& visitor) const {
    std::vector<auth::Grant> grants;
    const Result<const discovery::View*> view = view_of(context_);
    visitor.confined_to = view ? (*view)->kv_root() : registry::Settings().kv_root;
    if (view)
      grants.push_back({visitor.confined_to, auth::end_of_prefix(visitor.confined_to), auth::Grant::Type::ReadWrite});
    visitor.rights = std::make_shared<const auth::Rights>(auth::Rights::compile(grants, {}, true));
  }

  api::PageResponse file_response(std::string_view method, std::string_view path) const {
    if (method != "GET" && method != "HEAD") return wrong_method("GET, HEAD");
    if (const std::optional<File> file = find_file(path)) return response(200, file->content_type, file->bytes);
    // Bookmarks of Consul's own pages lead here, too.
    api::PageResponse page = response(302, kTextType, "the console is at /ui/\n");
    // The address is relative, because a proxy may have removed a prefix.
    std::string home = path == "/ui" ? "ui/" : "./";
    for (auto depth = std::min<std::ptrdiff_t>(std::ranges::count(path, '/'), 32); depth > 2; --depth) home += "../";
    page.headers.emplace_back("location", home);
    return page;
  }

  api::PageResponse wrong_method(std::string_view allowed) const {
    api::PageResponse page = error_response(405, "this path does not allow the method");
    page.headers.emplace_back("allow", allowed);
    return page;
  }

  api::PageResponse error_response(unsigned status, std::string_view message) const {
    return response(status, kJsonType, wire::JsonWriter().open('{').field("error", message).close('}').take());
  }

  api::PageResponse response(unsigned status, std::string_view content_type, std::string_view bytes) const {
    struct Body {
      explicit Body(const env::MemoryBudget& memory) : share(memory) {}
      env::MemoryShare share;
      std::vector<Blob> pieces;
    };
    const auto body = std::make_shared<Body>(options_.memory);
    if (!body->share.resize(bytes.size())) {
      status = 503;
      content_type = kTextType;
      bytes = "too many large answers wait for their clients; try again\n";
      body->share.resize(0);
    }
    body->pieces.emplace_back(bytes);
    return {status, content_type, security_headers(), {body, &body->pieces}};
  }

  const Options options_;
  api::AccessControl access_;
  env::Turns turns_;
  Registry registry_;
  Cluster cluster_;
  Surveyor surveyor_;
  Context context_;
  ApplicationMetrics applications_{context_};
  size_t calls_ = 0;  // in progress
  bool listens_ = false;
};

Console::Console(env::Loop& loop, node::Client& client, Options options, AskMember ask_member)
    : impl_(std::make_unique<Impl>(loop, client, std::move(options), std::move(ask_member))) {}
Console::~Console() = default;

void Console::set_registry(Registry registry) { impl_->registry_ = std::move(registry); }

void Console::serve(const api::PageRequest& request, Function<void(api::PageResponse)> done) {
  impl_->serve(request, std::move(done));
}

void Console::report(Function<void(Blob)> done) { make_report(impl_->context_, std::move(done)); }

void Console::measure(env::MetricPage& page) { impl_->applications_.measure(page); }

void Console::stop(Task done) { impl_->context_.loop.post(std::move(done)); }

}  // namespace witan::console
