#include "api/zookeeper/front_end.h"

#include <utility>

#include "api/zookeeper/metrics.h"

namespace witan::api::zookeeper {

ZooKeeperFrontEnd::ZooKeeperFrontEnd(env::Loop& loop, node::Client& client, const FrontEndOptions& options,
                                     LoopHandle& handle, const Logger& log)
    : server_(loop, client, options.options, log.named("zookeeper")),
      operators_(loop, client, server_, options.info, options.handles, options.machine), words_(operators_),
      admin_(loop, operators_, options.admin, log.named("admin")) {
  server_.share_addresses(*options.addresses);
  operators_.read_metrics(*options.metrics);
  server_.serve_words(words_);
  handle.server = &server_;
  handle.admin = &admin_;
}

void ZooKeeperFrontEnd::stop(Task done) {
  admin_.stop();
  server_.stop(std::move(done));
}

void ZooKeeperFrontEnd::measure(env::MetricPage& page) {
  zookeeper::measure(server_.statistics(), page);
  server_.measure_requests(page);
}

env::AcceptTarget admin_target(std::shared_ptr<LoopHandle> handle) {
  env::Loop* const loop = handle->loop;
  return {.loop = loop, .on_accept = [handle = std::move(handle)](std::unique_ptr<env::Connection> connection) {
            handle->admin->accept(std::move(connection));
          }};
}

}  // namespace witan::api::zookeeper
