// InstanceCache: the cache file of a Service.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/connection/instance_set.h"
#include "client/library/detached_threads.h"
#include "foundation/os/files/replace_file.h"

namespace witan::library {

// Returns the instances of a file; none if the file does not exist. An error has the path and the cause.
Result<std::optional<client::InstanceSet>> read_instance_file(os::ReplacedFile& file, const std::string& path,
                                                              const std::string& service);

// All functions may be called from any thread. Only read() and wait() block.
class InstanceCache {
 public:
  InstanceCache(const std::string& path, const std::string& service);

  // Returns none without a usable file.
  std::optional<client::InstanceSet> read() const;
  // Writes in the background. While a write runs, only the last of the further calls counts.
  void write(client::InstanceSet instances) const;
  // Repeats a write that has failed.
  void retry() const;
  void wait(Duration limit) const { threads_.wait_for_end(limit); }
  // Empty after a successful read or write.
  std::string problem() const;

 private:
  struct State;
  // Runs on a thread, until nothing is due or a write fails.
  static void write_due(State& state);

  std::shared_ptr<State> state_;  // shared by the copies of this object
  DetachedThreads threads_{"witan-service"};
};

}  // namespace witan::library
