#include "services/dns/recursor_call.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/wire/dns_relay.h"

namespace witan::dns {

RecursorCall::RecursorCall(const Parts& parts, std::vector<size_t> recursors, std::string query, DnsTransport transport,
                           Done done)
    : parts_(parts), recursors_(std::move(recursors)), query_(std::move(query)),
      question_(wire::decode_dns_query(query_).value_or(wire::DnsQuery())), transport_(transport),
      done_(std::move(done)) {
  ask();
}

void RecursorCall::ask() {
  const env::Address& address = parts_.options.recursors.at(recursors_.at(attempt_));
  parts_.order.on_asked(recursors_[attempt_], parts_.loop.now());
  is_waiting_ = true;
  connection_.reset();
  input_.clear();
  timer_.start(parts_.options.recursor_timeout, [this] { end_attempt(fail(Code::Timeout, "no answer")); });
  operation_ = transport_ == DnsTransport::Udp
                   ? parts_.dialer.send_datagram(address, query_, std::bind_front(&RecursorCall::on_response, this))
                   : parts_.dialer.dial(address, std::nullopt, std::bind_front(&RecursorCall::on_connected, this));
}

void RecursorCall::on_connected(Result<std::unique_ptr<env::Connection>> connection) {
  if (!connection) return end_attempt(connection.error());
  connection_ = std::move(*connection);
  connection_->start(*this);
  connection_->write(wire::frame_dns_message(query_));
}

void RecursorCall::on_bytes(std::string_view bytes) {
  input_.append(bytes);
  if (const std::optional<std::string_view> message = wire::first_dns_message(input_)) {
    connection_->pause_reading(true);
    on_response(std::string(*message));
  }
}

void RecursorCall::on_response(Result<std::string> response) {
  if (!response) return end_attempt(std::move(response));
  if (!responds_to(*response, question_)) return;  // a forged datagram must not end the wait
  const wire::DnsCode code = wire::dns_code_of(*response);
  if (code == wire::DnsCode::NoError || code == wire::DnsCode::NxDomain) return end_attempt(std::move(response));
  end_attempt(fail(Code::Refused, fmt::format("response code {}", static_cast<int>(code))));
}

void RecursorCall::end_attempt(Result<std::string> response) {
  if (!is_waiting_) return;
  is_waiting_ = false;
  const size_t recursor = recursors_[attempt_];
  // Only on_response() fails with Refused.
  const bool has_responded = response || response.error().code == Code::Refused;
  has_responded ? parts_.order.on_response(recursor) : parts_.order.on_failure(recursor);
  if (!response) response.error().message.insert(0, parts_.options.recursors[recursor].text() + ": ");
  ++attempt_;
  timer_.start({}, [this, response = std::move(response)]() mutable {
    if (!response && attempt_ < recursors_.size()) return ask();
    std::exchange(done_, nullptr)(std::move(response));
  });
}

}  // namespace witan::dns
