#include "api/agent/agent.h"

#include <functional>
#include <optional>
#include <utility>

#include "api/agent/access.h"
#include "api/agent/context_token.h"
#include "api/agent/forwarder.h"
#include "api/agent/local_store.h"
#include "api/agent/lookups.h"
#include "api/agent/own_certificate.h"
#include "api/agent/presence.h"
#include "api/agent/publisher.h"
#include "api/agent/saved_state.h"
#include "api/agent/saved_tokens.h"
#include "api/consul/upstream.h"
#include "services/dns/recursion.h"

namespace witan::agent {
namespace {

using env::MetricKind;
constexpr env::Metric kHasLeaderMetric{"witan_agent_has_leader", MetricKind::Gauge,
                                       "1 if the agent uses a member that has a leader."};
constexpr env::Metric kKeptMetric{"witan_agent_last_answers", MetricKind::Gauge, "Last known answers that are kept."};
constexpr env::Metric kGivenMetric{"witan_agent_last_answers_given_total", MetricKind::Counter,
                                   "HTTP requests that got a last known answer."};
constexpr env::Metric kGuardedMetric{"witan_agent_guarded_lists", MetricKind::Gauge,
                                     "Lists of instances in which the guard keeps an instance."};

class ClientAgent final : public Agent, private api::consul::Upstream {
 public:
  ClientAgent(AgentOptions options, AgentEnvironment& environment, std::unique_ptr<env::DirectoryLock> lock)
      : options_(std::move(options)), loop_(environment.loop), log_(environment.parts.log),
        rng_(options_.registry.seed), lock_(std::move(lock)),
        directory_{loop_, environment.worker, environment.disk, options_.data_dir}, store_(loop_),
        saved_(directory_, log_), answers_(directory_, log_),
        link_(
            loop_, environment.network,
            {.seeds = options_.endpoints,
             .node = options_.registry.name,
             .address = options_.registry.address,
             .memory = options_.registry.memory,
             .seed = rng_.fork("link").next(),
             .guest_token = [this] { return options_.is_guest ? access_.agent_token() : ""; },
             .guest_secret = options_.is_guest ? options_.registry.mesh.guest_secret : ""},
            [this] { presence_->report_soon(); }, log_),
        access_(
            directory_, {link_, answers_}, options_.registry, [this] { server_->review_access(); }, log_),
        guarded_(loop_, options_.guarded_services, options_.guard, log_),
        forwarder_(loop_, {link_, answers_, access_, guarded_}, options_.registry),
        lookups_(loop_, {link_, answers_, access_, guarded_}, options_.registry, rng_.fork("dns")),
        dialer_(std::move(environment.parts.dialer)),
        recursion_({loop_, lookups_, dialer_.get(), options_.registry.dns}, rng_.fork("recursion"), log_),
        dns_(loop_, recursion_, log_) {}

  Result<> start(api::consul::Server::Parts parts) {
    Rng ids = rng_.fork("node id");
    TRY(saved_.load(store_, options_.registry, ids));
    if (options_.learns_datacenter && !saved_.datacenter().empty()) options_.registry.datacenter = saved_.datacenter();
    TRY(access_.load());
    if (options_.registry.acl.token_persistence) {
      TRY(tokens_.load());
      tokens_.apply_to(access_.settings());
      parts.process.save_token = std::bind_front(&SavedTokens::save, &tokens_);
    }
    std::string& id = options_.registry.definitions.node_id;
    if (id.empty()) id = saved_.node_id();
    link_.learn(saved_.endpoints());
    if (options_.peer_ports) parts.process.join = std::bind_front(&ClientAgent::join, this);
    api::consul::Upstream& upstream = *this;
    discovery::LiveView& live =
        server_.emplace(loop_, store_, upstream, options_.registry, std::move(parts)).live_view();
    saved_.follow(live);
    publisher_.emplace(
        loop_, Publisher::Parts{live, link_, access_}, [this] { return server_->is_configured(); }, log_);
    presence_.emplace(Presence::Parts{loop_, live, link_, *publisher_, saved_, access_, signer_}, options_.peer_ports,
                      log_);
    if (options_.learns_datacenter) presence_->learn_datacenter(std::bind_front(&ClientAgent::set_datacenter, this));
    if (!options_.token_source.settings.empty())
      context_token_.emplace(ContextToken::Parts{loop_, access_, link_, *presence_}, options_.token_source, log_);
    if (options_.certificate_path.empty()) return {};
    OwnCertificate::Options own{options_.certificate_path, options_.registry.name, options_.certificate_hosts,
                                [this] { return access_.agent_token(); }};
    certificate_.emplace(directory_, signer_, std::move(own), log_);
    return {};
  }

  void accept(std::unique_ptr<env::Connection> connection) override { server_->accept(std::move(connection)); }
  void serve_dns(std::unique_ptr<env::DatagramSocket> socket) override { dns_.serve(std::move(socket)); }
  void accept_dns(std::unique_ptr<env::Connection> connection) override { dns_.accept(std::move(connection)); }
  bool has_access_control() const override { return access_.mode() != api::consul::AccessMode::Off; }
  void leave(Function<void(Result<>)> done) override { presence_->leave(std::move(done)); }

  void reconfigure(const discovery::Definitions& definitions, Function<void(Result<>)> done) override {
    discovery::Definitions with_id = definitions;
    with_id.node_id = options_.registry.definitions.node_id;
    access_.set_definitions(definitions);
    server_->reconfigure(with_id, [this, done = std::move(done)](Result<> result) mutable {
      presence_->report_soon();  // with the metadata of the node
      result ? after_change(std::move(done)) : done(std::move(result));
    });
  }

  void stop(Task done) override {
    auto flush = [this, done = std::move(done)]() mutable {
      saved_.flush([this, done = std::move(done)](const Result<>&) mutable {
        answers_.flush([this, done = std::move(done)](const Result<>&) mutable {
          access_.flush([done = std::move(done)](const Result<>&) mutable { done(); });
        });
      });
    };
    server_->stop([this, flush = std::move(flush)]() mutable { dns_.stop(std::move(flush)); });
  }

  void measure(env::MetricPage& page) override {
    server_->measure(page);
    dns_.measure(page);
    page.add(kHasLeaderMetric, link_.has_leader() ? 1 : 0);
    page.add(kKeptMetric, static_cast<double>(answers_.size()));
    page.add(kGuardedMetric, static_cast<double>(guarded_.keeping()));
    page.add(kGivenMetric, static_cast<double>(forwarder_.last_answers_given()));
  }

 private:
  void forward(api::HttpServer& server, api::HttpKey key, const wire::Http1Request& http,
               const api::consul::Routed& routed) override {
    forwarder_.forward(server, key, http, routed);
  }
  api::consul::RemoteAccess& access() override { return access_; }
  api::consul::LeafSource& leaf_source() override { return signer_; }
  void end_wait(api::HttpKey key) override { forwarder_.end_wait(key); }
  void end_all_waits() override { forwarder_.end_all_waits(); }
  void cancel(api::HttpKey key) override { forwarder_.cancel(key); }

  void after_change(Function<void(Result<>)> done) override {
    publisher_->flush([this, done = std::move(done)]() mutable {
      save([done = std::move(done)](Result<> saved) mutable {
        if (!saved) saved.error().message.insert(0, "the change is made, but a restart of the agent would lose it: ");
        done(std::move(saved));
      });
    });
  }

  // The address is saved with those that the agent has learned, so that a restart needs no further join.
  void join(const env::Address& server, Function<void(Result<>)> done) {
    link_.greet(server, [this, server, done = std::move(done)](const Result<>& greeted) mutable {
      if (!greeted) return done(greeted);
      std::vector<env::Address> known = saved_.endpoints();
      std::erase(known, server);
      known.insert(known.begin(), server);
      link_.learn(known);
      saved_.set_endpoints(std::move(known));
      presence_->report_soon();
      saved_.flush(std::move(done));
    });
  }

  // The name is saved, so that DNS knows its own datacenter after a restart during an outage.
  void set_datacenter(const std::string& name) {
    if (name == options_.registry.datacenter) return;
    log_.info("the members are in the datacenter {}", name);
    options_.registry.datacenter = name;
    server_->set_datacenter(name);
    lookups_.forget_records();
    saved_.set_datacenter(name);
  }

  void save(Function<void(Result<>)> done) {
    access_.flush([this, done = std::move(done)](Result<> saved) mutable {
      saved ? saved_.flush(std::move(done)) : done(std::move(saved));
    });
  }

  AgentOptions options_;
  env::Loop& loop_;
  const Logger log_;
  Rng rng_;
  const std::unique_ptr<env::DirectoryLock> lock_;
  const Directory directory_;
  LocalStore store_;
  SavedState saved_;
  SavedTokens tokens_{directory_, log_};
  LastAnswers answers_;
  Link link_;
  MemberSigner signer_{link_};
  Access access_;
  GuardedLists guarded_;
  Forwarder forwarder_;
  Lookups lookups_;
  const std::unique_ptr<env::Dialer> dialer_;  // may be null
  dns::Recursion recursion_;
  dns::DnsServer dns_;
  std::optional<api::consul::Server> server_;
  std::optional<Publisher> publisher_;
  std::optional<Presence> presence_;
  std::optional<OwnCertificate> certificate_;
  std::optional<ContextToken> context_token_;
};

}  // namespace

Result<std::unique_ptr<Agent>> Agent::open(AgentOptions options, AgentEnvironment environment) {
  TRY(environment.disk.make_directory(options.data_dir));
  auto lock = TRY(environment.disk.lock(options.data_dir));
  auto agent = std::make_unique<ClientAgent>(std::move(options), environment, std::move(lock));
  TRY(agent->start(std::move(environment.parts)));
  return agent;
}

}  // namespace witan::agent
