// MembersFile: reads the names of the wanted members each second, and gives them to the node (core M17). An empty or
// damaged file leaves the last list in force.
#pragma once

#include <set>
#include <string>

#include "core/node/node.h"
#include "foundation/base/guard.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/env/metrics.h"
#include "foundation/env/timer.h"
#include "foundation/os/worker.h"

namespace witan::server {

// All methods run on the loop of the node, which must outlive this object.
class MembersFile {
 public:
  MembersFile(std::string path, env::Loop& loop, node::Node& node, Logger log);

  void measure(env::MetricPage& page) const;

 private:
  void read_later();
  void on_read(const Result<std::set<std::string>>& names);

  const std::string path_;
  node::Node& node_;
  const Logger log_;
  std::set<std::string> last_read_;
  std::string logged_;
  std::set<std::string> wanted_;  // as the node knows them
  LastingWarning unreadable_{log_, "members_file_unreadable"};
  env::Timer timer_;
  os::Worker worker_;  // a hanging file must delay no write of the log
  Guard guard_;
};

}  // namespace witan::server
