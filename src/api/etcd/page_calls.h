// PageCalls: collects the requests of one connection for the web console, and sends its responses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>

#include "api/etcd/service.h"
#include "core/serving/pages.h"
#include "foundation/base/guard.h"
#include "foundation/wire/grpc_server.h"

namespace witan::api::etcd {

class PageCalls final : public wire::PlainCallHandler {
 public:
  // `service` must have Options::pages. Both references must outlive this object.
  PageCalls(Service& service, uint32_t connection, const env::PeerInfo& peer)
      : service_(service), connection_(connection), peer_(peer) {}

  // The client has closed its socket or its sending side.
  void on_input_ended();
  // The bytes of incomplete requests.
  size_t memory() const;

 private:
  struct Awaited {
    Instant since;
    node::RequesterSource source;
  };

  void on_call(const wire::PlainRequest& request) override;
  void on_body(wire::StreamId stream, std::string_view bytes) override;
  void on_body_end(wire::StreamId stream) override;
  void on_cancel(wire::StreamId stream) override;
  void on_writable(wire::StreamId /*stream*/) override {}

  void respond(wire::StreamId stream, const PageResponse& page);
  void refuse(wire::StreamId stream, int status, std::string_view why);

  Service& service_;
  const uint32_t connection_;
  const env::PeerInfo& peer_;
  std::map<wire::StreamId, PageRequest> incomplete_;
  size_t passed_ = 0;                          // requests that the console has not answered yet
  std::map<wire::StreamId, Awaited> awaited_;  // the passed requests that are not cancelled
  Guard guard_;
};

}  // namespace witan::api::etcd
