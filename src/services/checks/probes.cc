#include "services/checks/probes.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/json.h"
#include "foundation/env/timer.h"
#include "foundation/http/exchange.h"
#include "foundation/wire/grpc_client.h"
#include "services/discovery/check_secrets.h"

namespace witan::checks {
namespace {

constexpr Duration kProbeTimeout = seconds(10);
constexpr Duration kScriptTimeout = seconds(30);
constexpr Duration kLongestNetworkProbe = seconds(300);
constexpr Duration kShortageWarningInterval = seconds(10);
constexpr int kMaxRedirects = 10;

// Parses "host:port" and ":port".
Result<env::Address> parse_probe_address(const std::string& text) {
  return env::parse_address(text.starts_with(':') ? "localhost" + text : text);
}

Duration timeout_of(const registry::Probe& probe) {
  if (probe.timeout == Duration::zero()) return probe.uses_network() ? kProbeTimeout : kScriptTimeout;
  return probe.uses_network() ? std::min(probe.timeout, kLongestNetworkProbe) : probe.timeout;
}

struct ProbeSetup {
  env::Loop& loop;
  env::Dialer& dialer;
  env::Launcher& launcher;
  ProbeRequest request;
  Function<void(ProbeResult)> done;
};

// The timer and the result of a probe. finish(), abort() and reject() may destroy the probe, so their callers return at
// once.
class TimedProbe : public ProbeRun {
 public:
  explicit TimedProbe(ProbeSetup setup) : setup_(std::move(setup)), timer_(setup_.loop) {
    timer_.start({}, [this] {
      timer_.start(timeout_of(probe()), [this] { on_timeout(); });
      begin();
    });
  }

 protected:
  virtual void begin() = 0;
  virtual void on_timeout() = 0;

  const registry::Probe& probe() const { return setup_.request.probe; }

  void finish(ProbeResult result) {
    timer_.cancel();
    operation_ = nullptr;
    connection_ = nullptr;
    exchange_ = nullptr;
    // The cut could leave a part of a secret that is not recognized later.
    result.output = discovery::without_secrets(result.output, probe()).substr(0, registry::kMaxOutput);
    std::exchange(setup_.done, nullptr)(std::move(result));
  }
  // The message of `error` is logged, so the message must quote neither the definition nor a response.
  void abort(const Error& error) {
    finish({.output = error_prefix_ + error.message,
            .summary = json_string(error.message),
            .conclusive = error.code != Code::Exhausted});
  }
  void reject(const Error& error) {
    finish({.output = error_prefix_ + error.message, .summary = "the definition is invalid"});
  }

  ProbeSetup setup_;
  std::string error_prefix_;
  std::unique_ptr<env::Operation> operation_;
  std::unique_ptr<env::Connection> connection_;
  std::unique_ptr<http::Exchange> exchange_;  // if not null, it gets the connection

 private:
  env::Timer timer_;
};

class ScriptProbe final : public TimedProbe {
 public:
  using TimedProbe::TimedProbe;

 private:
  void begin() override {
    operation_ = setup_.launcher.launch(setup_.request.command, registry::kMaxOutput,
                                        [this](const auto& ended) { ended ? on_exit(*ended) : abort(ended.error()); });
  }
  void on_exit(const env::ProgramExit& ended) {
    using enum registry::Status;
    finish({ended.code == 0   ? Passing
            : ended.code == 1 ? Warning
                              : Critical,
            ended.output, fmt::format("exit code {}", ended.code)});
  }
  void on_timeout() override {
    finish({.output = fmt::format("Timed out ({}) running check", wire::duration_text(timeout_of(probe()))),
            .summary = "timeout"});
  }
};

class NetworkProbe : public TimedProbe, protected env::ConnectionHandler {
 public:
  using TimedProbe::TimedProbe;

 protected:
  virtual void on_connected() {}
  void on_bytes(std::string_view) override {}
  // Guards tell an unreachable machine from a hanging program by this text.
  void on_timeout() override { on_closed(dialing_ + "i/o timeout"); }
  void on_closed(std::string_view reason) override { abort({Code::Unavailable, std::string(reason)}); }

  // The certificate must match the host as the target has it, also if the address of the node replaces that host.
  void connect(env::Address address, bool with_tls, std::string protocol) {
    std::optional<env::DialTls> tls;
    const std::string& name = probe().tls_server_name;
    if (with_tls) tls = {name.empty() ? address.host : name, !probe().tls_skip_verify, std::move(protocol)};
    const bool is_local = address.is_loopback() || address.is_wildcard();
    const std::optional<registry::Texts>& hosts = setup_.request.hosts;
    if (!is_local && hosts && !std::ranges::contains(*hosts, absl::AsciiStrToLower(address.host))) {
      return abort({Code::Refused, fmt::format("not probed, because {} is no address of this instance: use the "
                                               "registered address or localhost",
                                               address.host)});
    }
    if (is_local && !setup_.request.localhost.empty()) address.host = setup_.request.localhost;
    connection_ = nullptr;
    dialing_ = fmt::format("dial tcp {}: ", address.text());
    operation_ = setup_.dialer.dial(address, std::move(tls), [this, address](auto made) {
      dialing_.clear();
      if (!made)
        return abort({made.error().code, fmt::format("dial tcp {}: {}", address.text(), made.error().message)});
      if (exchange_) return exchange_->send(std::make_unique<http::Connection>(std::move(*made)));
      connection_ = std::move(*made);
      connection_->start(*this);
      on_connected();
    });
  }

  void write(std::string_view bytes) { connection_->write(Chain(bytes)); }

 private:
  std::string dialing_;  // the beginning of an error; empty once the connection exists
};

class TcpProbe final : public NetworkProbe {
 public:
  using NetworkProbe::NetworkProbe;

 private:
  void begin() override {
    const Result<env::Address> address = parse_probe_address(probe().target);
    address ? connect(*address, probe().tls, "") : reject(address.error());
  }
  void on_connected() override {
    finish({registry::Status::Passing,
            fmt::format("{} connect {}: Success", probe().tls ? "TCP+TLS" : "TCP", probe().target), "connected"});
  }
  void on_timeout() override {
    finish({.output = fmt::format("dial tcp {}: i/o timeout", probe().target), .summary = "timeout"});
  }
};

class HttpProbe final : public NetworkProbe {
 public:
  using NetworkProbe::NetworkProbe;

 private:
  // More than the output is read, because servers log an error if a client closes the connection early.
  static constexpr size_t kMaxReceived = 1 << 20;

  std::string method() const { return probe().method.empty() ? "GET" : probe().method; }

  void begin() override {
    error_prefix_ =
        fmt::format("{}{} \"{}\": ", method()[0], absl::AsciiStrToLower(method().substr(1)), probe().target);
    if (!probe().sealed.empty() && !discovery::has_secrets(probe())) {
      return abort(
          {Code::Invalid, "the sealed secrets belong to another check, target or cluster; register the check again"});
    }
    Result<wire::HttpUrl> url = wire::parse_http_url(probe().target);
    if (!url) return abort(url.error());
    call_ = {.method = method(), .url = std::move(*url), .body = probe().body};
    size_t size = 0;
    for (const auto& [name, values] : probe().headers) {
      // Each value repeats its name, so a small definition could make a huge request.
      size += (name.size() + sizeof(call_.headers[0])) * values.size();
      if (size > registry::kMaxValue) return abort({Code::Invalid, "too many headers"});
      for (const std::string& value : values) call_.headers.emplace_back(name, value);
    }
    call_.set_default("Accept", "text/plain, text/*, */*");
    call_.set_default("User-Agent", "Consul Health Check");
    start_call();
  }

  void start_call() {
    Result<std::string> encoded = wire::encode_http1_call(call_);
    if (!encoded) return reject(encoded.error());
    auto has_enough = [this, received = size_t{0}](std::string_view piece, const auto& answer) mutable {
      received += piece.size();
      return is_redirect(answer) || received >= kMaxReceived;
    };
    exchange_ = std::make_unique<http::Exchange>(
        setup_.loop,
        http::ExchangeOptions{.request = Blob(*encoded), .kept_body = registry::kMaxOutput, .has_enough = has_enough},
        [this](const auto& answer) { answer ? judge(*answer) : on_closed(answer.error().message); });
    connect({call_.url.host.empty() ? "localhost" : call_.url.host, call_.url.port}, call_.url.tls, "http/1.1");
  }

  void on_closed(std::string_view reason) override {
    exchange_->partial_answer().status == 0 ? NetworkProbe::on_closed(reason) : judge(exchange_->partial_answer());
  }

  bool is_redirect(const wire::Http1Answer& answer) const {
    if (probe().disable_redirects || answer.location.empty()) return false;
    return (answer.status >= 301 && answer.status <= 303) || answer.status == 307 || answer.status == 308;
  }

  // RFC 9110, 15.4
  void follow(const wire::Http1Answer& answer) {
    if (++redirects_ > kMaxRedirects) {
      return abort({Code::Refused, fmt::format("stopped after {} redirects", kMaxRedirects)});
    }
    Result<wire::HttpUrl> url = wire::resolve_http_url(call_.url, answer.location);
    if (!url) return abort(url.error());
    if (url->host != call_.url.host || (call_.url.tls && !url->tls)) {
      for (const auto* name : {"Host", "Authorization", "Proxy-Authorization", "Cookie"}) call_.erase_header(name);
    }
    if (answer.status <= 303) {
      if (call_.method != "HEAD") call_.method = "GET";
      call_.body.clear();
    }
    call_.url = std::move(*url);
    start_call();
  }

  void judge(const wire::Http1Answer& answer) {
    if (is_redirect(answer)) return follow(answer);
    ProbeResult result{.output = fmt::format("HTTP {} {}: {} {} Output: {}", method(), probe().target, answer.status,
                                             answer.reason, answer.body),
                       .summary = fmt::format("HTTP status {}", answer.status)};
    if (answer.status / 100 == 2) result.status = registry::Status::Passing;
    if (answer.status == 429) result.status = registry::Status::Warning;
    finish(std::move(result));
  }

  wire::Http1Call call_;
  int redirects_ = 0;
};

// gRPC: health-checking.md
class GrpcProbe final : public NetworkProbe {
 public:
  using NetworkProbe::NetworkProbe;

 private:
  static constexpr size_t kMaxReceived = 64 << 10;

  void begin() override {
    const std::string& target = probe().target;
    error_prefix_ = fmt::format("gRPC check {}: ", target);
    const size_t slash = target.find('/');
    const Result<env::Address> address = parse_probe_address(target.substr(0, slash));
    if (!address) return reject(address.error());
    std::string request;
    if (slash != target.npos) FieldWriter(request).bytes(1, target.substr(slash + 1));
    stream_ = client_.call("/grpc.health.v1.Health/Check", request,
                           {{":scheme", probe().tls ? "https" : "http"}, {":authority", address->text()}});
    connect(*address, probe().tls, "h2");
  }

  void on_connected() override { write(client_.take_output()); }

  void on_bytes(std::string_view bytes) override {
    received_ += bytes.size();
    if (received_ > kMaxReceived) return on_closed("the response is too large");
    if (!client_.on_bytes(bytes)) return on_closed("the server violates HTTP/2");
    write(client_.take_output());
    if (client_.answer(stream_).closed) judge(client_.answer(stream_));
  }

  void judge(const wire::GrpcAnswer& answer) {
    if (answer.status() != wire::GrpcStatus::Ok) {
      const std::string code = fmt::format("rpc error: code = {}", static_cast<int>(answer.status()));
      return finish({.output = fmt::format("{}{} desc = {}", error_prefix_, code, answer.message()), .summary = code});
    }
    if (answer.messages.size() != 1) return on_closed("the response does not have exactly one message");
    constexpr std::array<std::string_view, 4> kStates = {"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"};
    uint64_t number = 0;
    FieldReader reader(answer.messages[0]);
    while (reader.next()) {
      if (reader.field() == 1) number = reader.uint();
    }
    const std::string_view state = kStates[reader.ok() && number < kStates.size() ? number : 0];
    if (state != "SERVING") {
      return finish(
          {.output = fmt::format("gRPC {} serving status: {}", probe().target, state), .summary = std::string(state)});
    }
    finish({registry::Status::Passing, fmt::format("gRPC check {}: success", probe().target), "SERVING"});
  }

  wire::GrpcClientConnection client_;
  wire::StreamId stream_;
  size_t received_ = 0;
};

class EnvProber final : public Prober {
 public:
  EnvProber(env::Loop& loop, std::unique_ptr<env::Dialer> dialer, std::unique_ptr<env::Launcher> launcher, Logger log)
      : loop_(loop), dialer_(std::move(dialer)), launcher_(std::move(launcher)), log_(std::move(log)) {}

  size_t capacity() const override { return std::min(Prober::capacity(), dialer_->capacity()); }

  std::unique_ptr<ProbeRun> start(ProbeRequest request, Function<void(ProbeResult)> done) override {
    const registry::CheckKind kind = request.probe.kind;
    auto logged = [this, done = std::move(done)](ProbeResult result) mutable {
      if (!result.conclusive) warn(result.summary);
      done(std::move(result));
    };
    ProbeSetup setup{loop_, *dialer_, *launcher_, std::move(request), std::move(logged)};
    if (kind == registry::CheckKind::Http) return std::make_unique<HttpProbe>(std::move(setup));
    if (kind == registry::CheckKind::Tcp) return std::make_unique<TcpProbe>(std::move(setup));
    if (kind == registry::CheckKind::Grpc) return std::make_unique<GrpcProbe>(std::move(setup));
    CHECK(kind == registry::CheckKind::Script);
    return std::make_unique<ScriptProbe>(std::move(setup));
  }

 private:
  void warn(std::string_view summary) {
    if (loop_.now() < next_warning_) return;
    next_warning_ = loop_.now() + kShortageWarningInterval;
    log_.warn("health checks are not renewed, because this member cannot start probes: {}", summary);
  }

  env::Loop& loop_;
  const std::unique_ptr<env::Dialer> dialer_;
  const std::unique_ptr<env::Launcher> launcher_;
  const Logger log_;
  Instant next_warning_;
};

}  // namespace

std::unique_ptr<Prober> make_prober(env::Loop& loop, std::unique_ptr<env::Dialer> dialer,
                                    std::unique_ptr<env::Launcher> launcher, Logger log) {
  return std::make_unique<EnvProber>(loop, std::move(dialer), std::move(launcher), std::move(log));
}

}  // namespace witan::checks
