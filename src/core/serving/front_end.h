// FrontEnd: the server of one API on one loop. The process knows its APIs only by this interface.
#pragma once

#include <memory>

#include "core/node/client.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"
#include "foundation/env/network.h"

namespace witan::api {

// All methods run on the loop of the front end.
class FrontEnd {
 public:
  virtual ~FrontEnd() = default;
  // Serves a connection. The connection is closed at once if the front end is stopping or has too many.
  virtual void accept(std::unique_ptr<env::Connection> connection) = 0;
  // Refuses new connections and ends the present ones. `done` runs on the loop when no connection is left, but not
  // within this call.
  virtual void stop(Task done) = 0;
  // Appends the metrics of this loop to `page`.
  virtual void measure(env::MetricPage& page) = 0;
};

// Creates a front end. Called on `loop`; `loop` and `client` outlive the front end.
using FrontEndFactory = Function<std::unique_ptr<FrontEnd>(env::Loop& loop, node::Client& client)>;

}  // namespace witan::api
