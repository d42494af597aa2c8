#include "client/library/test_credentials.h"

#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <optional>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "client/library/context_options.h"
#include "client/library/witan_program.h"
#include "foundation/os/files/contexts.h"

namespace witan::library {
namespace {

template <class T>
T or_throw(Result<T> result) {
  if (!result) throw std::runtime_error("the context of the test server: " + result.error().message);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

os::Contexts contexts_below(const std::string& directory) {
  return os::Contexts([&directory](const std::string& name) {
    return name == "XDG_CONFIG_HOME" ? std::optional(directory) : std::nullopt;
  });
}

}  // namespace

// `witan init` writes the default ports, at which another server of this machine may listen.
TestCredentials::TestCredentials(std::string directory, const Addresses& addresses) : directory_(std::move(directory)) {
  run({"init", cluster_file(), "--seeds=" + addresses.peer, "--founders=n1", "--name=admin"});
  const os::Contexts contexts = contexts_below(directory_);
  os::CredentialText text = or_throw(contexts.read("admin")).text;
  text.fields["endpoints"] = addresses.endpoint;
  text.fields["consul"] = addresses.consul;
  text.fields.erase("zookeeper");
  or_throw(contexts.write("admin", text));
}

ClientOptions TestCredentials::admin_options() const {
  return or_throw(options_of(or_throw(contexts_below(directory_).read("admin"))));
}

std::string TestCredentials::grant(const std::string& name, const std::vector<std::string>& flags) const {
  // A name with a slash does not leave the directory, because `witan grant` rejects it before it writes.
  std::string context = fmt::format("{}/{}.context", directory_, name);
  std::vector<std::string> arguments{"grant", "--context=" + admin_context(), "--file=" + context, "--timeout=30s"};
  arguments.insert(arguments.end(), flags.begin(), flags.end());
  arguments.insert(arguments.end(), {"--", name});
  run(std::move(arguments));
  return context;
}

void TestCredentials::run(std::vector<std::string> arguments) const {
  const std::lock_guard lock(mutex_);
  const std::string output = directory_ + "/command.txt";
  const std::string command = arguments.front();
  ::unlink(output.c_str());
  const pid_t process = start_witan(std::move(arguments), output, {{"XDG_CONFIG_HOME=" + directory_}});
  int status = -1;
  while (::waitpid(process, &status, 0) < 0 && errno == EINTR) {
  }
  if (status != 0) throw std::runtime_error(fmt::format("witan {} has failed: {}", command, end_of_file(output)));
}

}  // namespace witan::library
