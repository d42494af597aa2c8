#include "foundation/os/certified_hosts.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/refusal_log.h"
#include "foundation/os/name_service.h"
#include "foundation/os/names.h"
#include "foundation/os/tls_rules.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {
namespace {

constexpr Duration kHostLookUpTimeout = seconds(5);

// The alternative names; the common name counts only without them.
std::span<const std::string> certified_hosts_of(const env::PeerInfo& peer) {
  const bool skips_first = !peer.common_name.empty() && peer.identities.size() > 1;
  return std::span(peer.identities).subspan(skips_first ? 1 : 0);
}

bool lists_host(std::span<const std::string> patterns, std::string_view host) {
  return std::ranges::any_of(patterns, [&](const std::string& pattern) { return matches_host(pattern, host); });
}

// A listener for both protocols shows an address of IPv4 in the form of IPv6.
std::string address_of_peer(const env::PeerInfo& peer) {
  constexpr std::string_view kMapped = "::ffff:";
  const std::string host = env::parse_address(peer.remote).value_or(env::Address()).host;
  return host.starts_with(kMapped) ? host.substr(kMapped.size()) : host.substr(0, host.find('%'));
}

// Blocks.
bool fits_by_dns(std::span<const std::string> hosts, const std::string& address) {
  const auto resolves_to_address = [&](const std::string& host) {
    const bool is_name = host.find_first_of("*:@") == std::string::npos;  // no pattern, URI or mail address
    return is_name && std::ranges::count(look_up_host(host).value_or(Addresses()), address) > 0;
  };
  if (std::ranges::any_of(hosts, resolves_to_address)) return true;
  const auto is_listed = [&](const std::string& name) { return lists_host(hosts, name); };
  // The first look-up also reads /etc/hosts, but returns only one name. The second returns all reverse names in DNS.
  if (is_listed(first_name_of_address(address))) return true;
  const bool has_pattern = std::ranges::any_of(hosts, [](const std::string& host) { return host.contains('*'); });
  return has_pattern && std::ranges::any_of(names_of_address(address), is_listed);
}

// A question has the hosts of a certificate and then the address, separated by NUL, which no certified name contains.
std::string host_question_of(const env::PeerInfo& peer) {
  std::string question;
  for (const std::string& host : certified_hosts_of(peer)) question.append(host).push_back('\0');
  return question + address_of_peer(peer);
}

Result<Addresses> answer_host_question(std::string_view question) {
  std::vector<std::string> hosts;
  while (question.contains('\0')) {
    hosts.emplace_back(question.substr(0, question.find('\0')));
    question.remove_prefix(hosts.back().size() + 1);
  }
  const std::string address(question);
  if (fits_by_dns(hosts, address)) return Addresses{address};
  return fail(Code::Unavailable,
              fmt::format("its certificate is not valid for {}: add its host to the certificate", address));
}

class HostComparingNetwork final : public env::Network {
 public:
  using ConnectionPtr = std::unique_ptr<env::Connection>;
  using Done = Function<void(Result<ConnectionPtr>)>;

  HostComparingNetwork(env::Network& secure, ComparedHosts compared, Logger log)
      : secure_(secure), compared_(compared), log_(std::move(log)) {}

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override {
    if (compared_ == ComparedHosts::All) {
      for (env::AcceptTarget& target : targets) target = in_front_of(std::move(target));
    }
    return secure_.listen(address, std::move(targets));
  }

  void connect(env::Loop& loop, const env::Address& address, Duration timeout, Done done) override {
    auto check = [this, &loop, host = address.host, done = std::move(done)](Result<ConnectionPtr> made) mutable {
      if (!made || lists_host(certified_hosts_of((*made)->peer()), host)) return done(std::move(made));
      compare(loop, std::move(*made), std::move(done));
    };
    secure_.connect(loop, address, timeout, std::move(check));
  }

 private:
  struct Receiver {
    env::AcceptTarget target;
    RefusalLog refusals;
  };
  // A connection that waits for DNS. Its timer owns it, because a callback of Names must own nothing.
  struct Waiting {
    ConnectionPtr connection;
    Done done;
    env::TimerId timer = 0;
  };

  // A connection is dropped if its listener has ended during the look-up.
  env::AcceptTarget in_front_of(env::AcceptTarget target) {
    env::Loop* const loop = target.loop;
    const auto owner = std::make_shared<Receiver>(Receiver{std::move(target), RefusalLog(log_, "the peer port")});
    auto accept = [this, loop, owner](ConnectionPtr connection) {
      auto pass = [loop, weak = std::weak_ptr(owner),
                   host = address_of_peer(connection->peer())](Result<ConnectionPtr> fitting) {
        const std::shared_ptr<Receiver> receiver = weak.lock();
        if (receiver == nullptr) return;
        if (fitting) return receiver->target.on_accept(std::move(*fitting));
        receiver->refusals.add(loop->now(), host, fitting.error().message);
      };
      compare(*loop, std::move(connection), std::move(pass));
    };
    return {loop, std::move(accept)};
  }

  // Compares the certificate with the remote address. `done` may run within this call.
  void compare(env::Loop& loop, ConnectionPtr connection, Done done) {
    const env::PeerInfo& peer = connection->peer();
    const std::string question = host_question_of(peer);
    if (lists_host(certified_hosts_of(peer), address_of_peer(peer)) || !answers_.last_known(question).empty()) {
      return done(std::move(connection));
    }
    const auto owned = std::make_shared<Waiting>(Waiting{std::move(connection), std::move(done)});
    owned->timer = loop.call_at(loop.now() + kHostLookUpTimeout, [owned] {
      std::exchange(owned->done,
                    nullptr)(fail(Code::Unavailable, "DNS did not confirm the host of its certificate in time"));
    });
    answers_.find(dynamic_cast<Loop&>(loop), question,
                  [&loop, weak = std::weak_ptr(owned)](const Result<Addresses>& fits) {
                    const std::shared_ptr<Waiting> waiting = weak.lock();
                    if (waiting == nullptr || !waiting->done) return;
                    loop.cancel(waiting->timer);
                    fits ? waiting->done(std::move(waiting->connection)) : waiting->done(fits.error());
                  });
  }

  env::Network& secure_;
  const ComparedHosts compared_;
  const Logger log_;
  Names answers_{answer_host_question};
};

}  // namespace

env::PeerInfo own_names(const TlsCredentials& credentials) { return describe_self(credentials.context()->get()); }

bool fits_host(const env::PeerInfo& certificate, const std::string& host) {
  const std::span<const std::string> hosts = certified_hosts_of(certificate);
  if (lists_host(hosts, host)) return true;
  const Addresses addresses = look_up_host(host).value_or(Addresses());
  return std::ranges::any_of(
      addresses, [&](const std::string& address) { return lists_host(hosts, address) || fits_by_dns(hosts, address); });
}

std::unique_ptr<env::Network> comparing_hosts(env::Network& secure, ComparedHosts compared, const Logger& log) {
  return std::make_unique<HostComparingNetwork>(secure, compared, log);
}

}  // namespace witan::os
