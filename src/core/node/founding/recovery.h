// Recovery: the step of --recover that makes the survivor's data directory a new cluster (core M21).
//
// A recovery rests on the belief that the majority is lost. If the majority runs, the new cluster would grant the same
// locks beside it. So the survivor first asks its recorded peers and its seeds.
#pragma once

#include <optional>

#include "core/node/consensus/inquiry.h"
#include "core/node/new_history.h"
#include "core/node/node.h"
#include "core/node/survivor.h"
#include "foundation/env/timer.h"

namespace witan::node::founding {

class Recovery {
 public:
  // All references must outlive this object.
  struct Parts {
    const Options& options;
    const Environment& environment;
    peer::Peers& peers;
    HistoryOptions history;
  };

  // `done` runs once and later, and must not destroy this object.
  // Errors: Refused if the cluster still has a quorum, and the directory is then unchanged; those of survivor.h.
  Recovery(Parts parts, Survivor survivor, Function<void(Result<>)> done);

 private:
  // Fails if the answers show that the old cluster can serve.
  Result<> check_loss() const;
  Result<> create_cluster();

  const Parts parts_;
  Survivor survivor_;
  Function<void(Result<>)> done_;
  FinderOptions finder_;
  env::Timer timer_{parts_.environment.loop};
  std::optional<Inquiry> inquiry_;
};

}  // namespace witan::node::founding
