#include "recipes/tasks/worker_context.h"

#include <utility>

namespace witan::tasks {

client::Cache WorkerContext::follow(const std::string& prefix, Function<void(const client::TableChange&)> on_change) {
  return {api, prefix, client::prefix_end(prefix),
          [this, on_change = std::move(on_change)](const client::CacheUpdate& update) mutable {
            for (const client::TableChange& change : update.changes) on_change(change);
            reconcile.schedule();
          }};
}

void WorkerContext::later(Task task) {
  api.loop().call_at(api.loop().now() + api.pause(backoff), guard.wrap(std::move(task)));
}

}  // namespace witan::tasks
