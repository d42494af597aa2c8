#include "services/dns/recursion.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/wire/dns_relay.h"

namespace witan::dns {

// The catalog and the recursors may both answer later, but `defer` may be called only once. So a late answer of the
// catalog hands its `send` on to complete(), and uses it itself only if complete() needs no recursor.
std::string Recursion::answer(std::string_view message, DnsTransport transport, Function<Deferred()> defer) {
  if (parts_.options.recursors.empty() || parts_.dialer == nullptr)
    return parts_.catalog.answer(message, transport, std::move(defer));
  std::string response = parts_.catalog.answer(message, transport, [&]() -> Deferred {
    return guard_.wrap([this, kept = std::string(message), transport, send = defer()](std::string_view late) mutable {
      const std::string whole =
          complete(kept, transport, std::string(late), [&] { return std::exchange(send, nullptr); });
      if (send) send(whole);
    });
  });
  return complete(message, transport, std::move(response), std::move(defer));
}

std::string Recursion::complete(std::string_view message, DnsTransport transport, std::string response,
                                Function<Deferred()> defer) {
  const std::optional<wire::DnsQuery> query = wire::decode_dns_query(message);
  if (response.empty() || !query || query->error != wire::DnsCode::NoError) return response;
  response = wire::with_recursion_available(std::move(response));
  if (query->type == wire::DnsType::Axfr || query->type == wire::DnsType::Ixfr) return response;

  const bool has_room = calls_.size() < kMaxCalls;
  // Outside its domains, the catalog knows only the reverse names of its addresses.
  if (!is_own(query->name) && wire::dns_code_of(response) != wire::DnsCode::NoError) {
    std::string failure = wire::with_recursion_available(
        wire::DnsWriter(*query, wire::DnsWriter::kClassicSize).finish({wire::DnsCode::ServFail}));
    if (!has_room) {
      refusals_.add_request(parts_.loop.now(), "a client", "too many queries wait for the recursors");
      return failure;
    }
    call(std::string(message), transport,
         [id = query->id, failure, send = defer()](const Result<std::string>& foreign) mutable {
           send(foreign ? wire::with_dns_id(*foreign, id) : failure);
         });
    return {};
  }

  // The resolver of a C library does not follow an alias by itself.
  const bool wants_address = query->type == wire::DnsType::A || query->type == wire::DnsType::Aaaa;
  const std::optional<wire::DnsName> target = wants_address ? wire::open_alias_of(response) : std::nullopt;
  if (!target || is_own(*target) || !has_room) return response;
  call(encode_dns_query(*target, query->type), DnsTransport::Udp,
       [response, send = defer()](const Result<std::string>& foreign) mutable {
         send(wire::with_answers_of(response, foreign.value_or("")));
       });
  return {};
}

bool Recursion::is_own(const wire::DnsName& name) const {
  const std::string text = fmt::format(".{}", fmt::join(name.labels(), "."));
  const auto is_below = [&](const std::string& domain) { return !domain.empty() && text.ends_with('.' + domain); };
  return is_below(parts_.options.domain) || is_below(parts_.options.alt_domain);
}

void Recursion::call(const std::string& query, DnsTransport transport, RecursorCall::Done done) {
  auto finish = [this, done = std::move(done)](Result<std::string> response) mutable {
    if (!response)
      refusals_.add_request(parts_.loop.now(), "a client", "all recursors fail; " + response.error().message);
    done(std::move(response));
  };
  start_call(order_.order(parts_.loop.now()), query, transport, std::move(finish));
  const std::optional<size_t> silent = order_.due_for_test(parts_.loop.now());
  if (silent && calls_.size() < kMaxCalls) start_call({*silent}, query, transport, [](const Result<std::string>&) {});
}

void Recursion::start_call(std::vector<size_t> recursors, std::string query, DnsTransport transport,
                           RecursorCall::Done done) {
  const auto slot = calls_.emplace(calls_.end());
  auto finish = [this, slot, done = std::move(done)](Result<std::string> response) mutable {
    calls_.erase(slot);
    done(std::move(response));
  };
  *slot = std::make_unique<RecursorCall>(
      RecursorCall::Parts{parts_.loop, *parts_.dialer, parts_.options, order_}, std::move(recursors),
      wire::with_dns_id(std::move(query), static_cast<uint16_t>(rng_.next())), transport, std::move(finish));
}

}  // namespace witan::dns
