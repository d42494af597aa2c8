// SavedState: keeps the id of an agent's node, its services and checks, and the addresses of the members across
// restarts.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "api/agent/local_store.h"
#include "api/agent/record_file.h"
#include "foundation/base/rng.h"
#include "foundation/env/address.h"
#include "services/discovery/live_view.h"

namespace witan::agent {

class SavedState final : private discovery::ViewObserver {
 public:
  SavedState(const Directory& directory, Logger log);

  // Blocks. Puts the saved records into `store`, under the name and the address of `options`. A check whose status may
  // have become wrong while no agent ran is critical. Errors: Io; Corrupt, with the next step.
  Result<> load(LocalStore& store, const discovery::Options& options, Rng& rng);
  // Saves all later changes of the view. `live` must not be used after the end of this object.
  void follow(discovery::LiveView& live);

  const std::string& node_id() const { return node_id_; }
  const std::vector<env::Address>& endpoints() const { return endpoints_; }
  void set_endpoints(std::vector<env::Address> endpoints);
  // The datacenter that the agent has learned; empty: none.
  const std::string& datacenter() const { return datacenter_; }
  void set_datacenter(std::string name);
  // See RecordFile::flush().
  void flush(Function<void(Result<>)> done) { file_.flush(std::move(done)); }

 private:
  void on_key(std::string_view key) override;
  void on_replaced() override;
  Records contents() const;
  Result<Duration> read_downtime();
  void stamp();

  const Directory directory_;
  RecordFile file_;
  std::shared_ptr<env::File> stamp_file_;  // has the last time at which an agent ran; shared with the worker
  discovery::LiveView* live_ = nullptr;
  std::string node_id_;
  std::string datacenter_;
  std::vector<env::Address> endpoints_;
  env::Timer stamp_timer_;
  Guard guard_;
};

}  // namespace witan::agent
