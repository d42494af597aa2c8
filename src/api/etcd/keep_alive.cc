// Lease.LeaseKeepAlive.
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/etcd/handlers.h"
#include "api/etcd/header.h"
#include "foundation/base/coding.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {

namespace {

// Renews the leases of one turn of the loop together, and answers in the order of the requests.
class KeepAlive final : public StreamHandler {
 public:
  KeepAlive(Service& service, CallKey call) : service_(service), call_(call) {}

  void on_message(std::string_view message) override {
    etcdserverpb::LeaseKeepAliveRequest request;
    if (!service_.parse_stream(call_, message, request)) return;
    collected_.emplace_back(request.id());
    ++unanswered_;
    if (unanswered_ == kMaxUnanswered) service_.transport().pause_reading(call_, true);
    renew_later_.schedule();
  }

  void on_half_close() override {
    half_closed_ = true;
    finish_when_done();
  }

  // A client may send its renewals and leave at once.
  void on_cancel() override { renew(); }

 private:
  // At a round trip of 20 ms to the quorum, one stream renews 200,000 leases in a second.
  static constexpr size_t kMaxUnanswered = 4096;

  using Ttls = node::Answer<std::vector<int64_t>>;
  struct Batch {
    Header header;  // from before the renewal, so that the revision of an answer is never above the renewal's
    std::vector<store::LeaseId> ids;
    std::optional<Ttls> ttls;
  };

  // Passes the collected leases to the member.
  void renew() {
    if (collected_.empty()) return;
    const uint64_t number = first_ + batches_.size();
    batches_.push_back({.header = service_.header(), .ids = std::exchange(collected_, {})});
    auto done = [&service = service_, call = call_, number](Ttls ttls) {
      auto* const self = static_cast<KeepAlive*>(service.transport().handler(call));
      if (self != nullptr) self->on_renewed(number, std::move(ttls));
    };
    service_.client().renew_leases(service_.caller(call_), batches_.back().ids, done);
  }

  // Answers all batches that have no unanswered batch before them.
  void on_renewed(uint64_t number, Ttls answer) {
    batches_[number - first_].ttls = std::move(answer);
    const bool was_full = unanswered_ >= kMaxUnanswered;
    while (!batches_.empty()) {
      const Batch& batch = batches_.front();
      if (!batch.ttls) break;
      const Ttls& ttls = *batch.ttls;
      if (!ttls) return service_.fail(call_, status_of(ttls.error()));
      send_responses(batch, *ttls);
      if (ttls->size() < batch.ids.size()) return service_.fail(call_, Error::PermissionDenied);
      unanswered_ -= batch.ids.size();
      batches_.pop_front();
      ++first_;
    }
    if (was_full && unanswered_ < kMaxUnanswered) service_.transport().pause_reading(call_, false);
    finish_when_done();
  }

  // Encodes the header only once, because half a million leases need 150,000 responses in a second.
  void send_responses(const Batch& batch, const std::vector<int64_t>& ttls_ms) {
    using Response = etcdserverpb::LeaseKeepAliveResponse;
    std::string response;
    put_header(response, batch.header);
    const size_t header_size = response.size();
    for (size_t i = 0; i < ttls_ms.size(); ++i) {
      response.resize(header_size);
      FieldWriter fields(response);
      fields.sint(Response::kIDFieldNumber, batch.ids[i].value);
      fields.sint(Response::kTTLFieldNumber, milliseconds(ttls_ms[i]) / seconds(1));  // 0: lease not found
      service_.transport().send(call_, Chain(response));
    }
  }

  void finish_when_done() {
    if (half_closed_ && unanswered_ == 0) service_.transport().finish(call_, {});
  }

  Service& service_;
  const CallKey call_;
  std::vector<store::LeaseId> collected_;
  std::deque<Batch> batches_;
  uint64_t first_ = 0;     // the number of batches_.front()
  size_t unanswered_ = 0;  // leases in collected_ and batches_
  bool half_closed_ = false;
  env::OncePerTurn renew_later_{service_.loop(), [this] { renew(); }};
};

}  // namespace

std::unique_ptr<StreamHandler> lease_keep_alive(Service& service, CallKey call) {
  return std::make_unique<KeepAlive>(service, call);
}

}  // namespace witan::api::etcd
