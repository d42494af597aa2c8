// Mirror: keeps the keys with a prefix in one cluster equal to those in another cluster. It uses only etcd's API.
//
// The mirrors of one prefix elect the active one in the destination. That one runs a Copier, and another one after each
// error.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/election.h"
#include "env/metrics.h"
#include "mirror/copier.h"

namespace witan::mirror {

struct Options {
  Prefixes prefixes;  // check() must accept them
  std::string name;   // the value in the election
  Duration ttl = seconds(10);
  bool overwrite = false;  // see Copier
  bool once = false;       // the mirror ends when the copy has all changes from before its start, and at any error
};

class Mirror {
 public:
  // Both Apis have one loop, and must outlive the mirror. `on_end` runs once, and must not destroy the mirror.
  Mirror(client::Api& source, client::Api& destination, Options options, Function<void(Result<>)> on_end, Logger log);

  // Calls `on_end` with `result`, unless the mirror has ended.
  void stop(Result<> result);
  const Progress& progress() const { return progress_; }
  void measure(env::MetricPage& page) const;

 private:
  void campaign();
  void copy();
  void on_error(const Error& error);

  client::Api& source_;
  client::Api& destination_;
  Options options_;
  Function<void(Result<>)> on_end_;  // null after the end
  const Logger log_;
  const Instant started_;
  client::Session session_;
  client::Election election_;
  std::optional<client::Place> leadership_;
  Progress progress_;
  std::unique_ptr<Copier> copier_;
  std::string problem_;  // the last one that was logged
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::mirror
