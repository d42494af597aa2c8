#include "api/consul/connect/leaves.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "api/consul/queries.h"

namespace witan::api::consul {
namespace {

constexpr Duration kLeavesTick = milliseconds(500);
// While a valid leaf is being renewed, a request waits this long for the new leaf, and then gets the present one.
constexpr Duration kWaitForRenewal = seconds(1);

// "0a:1b:...", as Consul writes the number of a leaf.
std::string serial_text(uint64_t serial) {
  std::string text;
  for (; serial > 0; serial >>= 8) text.insert(0, fmt::format("{:02x}{}", serial & 0xff, text.empty() ? "" : ":"));
  return text;
}

}  // namespace

class Leaves::Waiter final : public Wait {
 public:
  Waiter(Leaves& owner, Entry& entry, const Request& request, const QueryOptions& options, Respond respond)
      : owner_(owner), entry_(entry), id_(++owner.last_waiter_), service_(request.argument),
        credentials_(request.credentials), index_(options.index.value), respond_(std::move(respond)),
        timer_(owner.context_.loop) {
    entry_.waiters.emplace(id_, this);
    const bool is_blocked = owner_.is_valid(entry_) && index_ == entry_.index;
    Duration patience = Duration::zero();
    if (entry_.signing) patience = owner_.is_valid(entry_) ? kWaitForRenewal : options.wait;
    timer_.start(is_blocked ? options.wait : patience, [this] { answer(); });
  }
  ~Waiter() override { entry_.waiters.erase(id_); }

  void end() override {
    if (owner_.is_valid(entry_)) timer_.start({}, [this] { answer(); });
  }
  // A client that has the valid leaf goes on waiting after a failed renewal.
  void on_signed(const Result<>& result) {
    if (!result) problem_ = result.error();
    if (index_ != entry_.index || !owner_.is_valid(entry_)) timer_.start({}, [this] { answer(); });
  }
  // Ends the wait of a caller that has lost its right. In an agent, the check also keeps the known rights fresh.
  void review() {
    const Result<> allowed = check_right();
    if (!allowed && discovery::is_denial(allowed.error())) timer_.start({}, [this] { answer(); });
  }
  const std::string& token() const { return owner_.context_.gate.token_of(credentials_); }

 private:
  void answer() { std::exchange(respond_, nullptr)(reply()); }

  Result<> check_right() const {
    const Clearance clearance = TRY(owner_.context_.gate.identify(credentials_));
    return clearance.check({auth::Resource::Service, auth::Verb::Write, service_}, owner_.context_.live.view());
  }

  // The caller may have lost its right during the wait.
  Result<Reply> reply() const {
    TRY(check_right());
    if (!owner_.is_valid(entry_)) return problem_;
    const mesh::Certificate& certificate = entry_.leaf->certificate;
    wire::JsonWriter out;
    out.open('{').field("SerialNumber", serial_text(certificate.serial)).field("CertPEM", certificate.pem);
    out.field("PrivateKeyPEM", entry_.private_key).field("Service", service_).field("ServiceURI", entry_.leaf->uri);
    out.field("ValidAfter", wire::time_text(certificate.begin)).field("ValidBefore", wire::time_text(certificate.end));
    out.field("CreateIndex", entry_.index).field("ModifyIndex", entry_.index).close('}');
    return Reply{.headers = index_headers(owner_.context_.live, entry_.index), .head = out.take()};
  }

  Leaves& owner_;
  Entry& entry_;
  const uint64_t id_;
  const std::string service_;
  const Credentials credentials_;
  const int64_t index_;
  Respond respond_;
  Error problem_{Code::Unavailable, "the certificate is not signed yet; try again"};
  env::Timer timer_;
};

Leaves::Leaves(Context& context, LeafSource& source) : context_(context), source_(source), timer_(context.loop) {}

bool Leaves::is_valid(const Entry& entry) const {
  return entry.leaf && context_.loop.wall() < entry.leaf->certificate.end;
}

// An agent learns of a new issuer later than from a signature, so the issuer that it knew then counts, too.
bool Leaves::is_due(const Entry& entry) const {
  if (!is_valid(entry) || mesh::is_due(entry.leaf->certificate, context_.loop.wall())) return true;
  const std::string issuer = source_.issuer();
  return !issuer.empty() && issuer != entry.leaf->issuer && issuer != entry.known_issuer;
}

WaitPtr Leaves::serve(const Request& request, Respond respond) {
  const std::string& service = request.argument;
  const Result<QueryOptions> options = parse_query_options(request.target);
  Result<> valid = options ? mesh::check_service_name(service) : options.error();
  if (entries_.size() >= kMaxServices && !entries_.contains(service)) {
    std::erase_if(entries_, [](const auto& one) { return one.second.waiters.empty(); });
    if (entries_.size() >= kMaxServices) valid = fail(Code::Exhausted, "too many services wait for a certificate");
  }
  if (!valid) {
    respond(valid.error());
    return nullptr;
  }
  if (entries_.empty()) timer_.start(kLeavesTick, [this] { tick(); });
  Entry& entry = entries_[service];
  if (is_due(entry) && !entry.signing && (!is_valid(entry) || context_.loop.now() >= entry.next_attempt)) {
    renew(service, entry, context_.gate.token_of(request.credentials));
  }
  return std::make_unique<Waiter>(*this, entry, request, *options, std::move(respond));
}

void Leaves::renew(const std::string& service, Entry& entry, const std::string& token) {
  mesh::KeyPair key = mesh::make_key_pair().value();
  auto done = [this, &entry, key = std::move(key.private_key), known = source_.issuer()](Result<mesh::Leaf> leaf) {
    if (!leaf) return on_signed(entry, leaf.error());
    entry.leaf = std::move(*leaf);
    entry.private_key = key;
    entry.known_issuer = known;
    // Leaves are not stored, so no revision can be their index. The wall clock keeps the index rising across restarts.
    entry.index = std::max(entry.index + 1, context_.loop.wall().ms);
    on_signed(entry, {});
  };
  entry.signing = source_.sign({service, std::move(key.public_key), token}, std::move(done));
}

void Leaves::on_signed(Entry& entry, const Result<>& result) {
  entry.signing.reset();
  entry.next_attempt = context_.loop.now() + seconds(result ? 0 : 1);
  for (const auto& [id, waiter] : entry.waiters) waiter->on_signed(result);
}

// A tick makes a bounded number of keys, so that a new root does not stall the loop.
void Leaves::tick() {
  std::erase_if(entries_, [this](const auto& one) {
    return one.second.waiters.empty() && !one.second.signing && !is_valid(one.second);
  });
  const std::string issuer = source_.issuer();
  for (auto& [service, entry] : entries_) {
    // A restore can bring the earlier issuer back, and the leaf is then due.
    if (entry.leaf && entry.leaf->issuer == issuer) entry.known_issuer = issuer;
    for (const auto& [id, waiter] : entry.waiters) waiter->review();
  }
  size_t left = 40;
  for (auto& [service, entry] : entries_) {
    if (entry.waiters.empty() || entry.signing || context_.loop.now() < entry.next_attempt || !is_due(entry)) continue;
    renew(service, entry, entry.waiters.rbegin()->second->token());
    if (--left == 0) break;
  }
  if (!entries_.empty()) timer_.start(kLeavesTick, [this] { tick(); });
}

}  // namespace witan::api::consul
