// TestCredentials: the cluster file and the contexts of a secured testing::Server, made by `witan init` and
// `witan grant`, so that a test has the rights that the same flags give in production.
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "witan/client.h"

namespace witan::library {

// All functions may be called from any thread, and throw std::runtime_error with the output of a command that fails.
// No command reads or changes the contexts of the user.
class TestCredentials {
 public:
  struct Addresses {
    std::string endpoint;
    std::string peer;
    std::string consul;
  };

  // Writes the files into `directory`, which must exist.
  TestCredentials(std::string directory, const Addresses& addresses);

  std::string cluster_file() const { return directory_ + "/cluster.secret"; }
  std::string admin_context() const { return directory_ + "/witan/admin.context"; }
  ClientOptions admin_options() const;
  // Returns the path of the context.
  std::string grant(const std::string& name, const std::vector<std::string>& flags) const;

 private:
  void run(std::vector<std::string> arguments) const;

  const std::string directory_;
  mutable std::mutex mutex_;  // for the file with the output of a command
};

}  // namespace witan::library
