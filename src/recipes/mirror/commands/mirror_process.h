// MirrorProcess: the loop, the log and the two connections of `witan mirror`.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "foundation/os/signals.h"
#include "foundation/os/tls_client.h"
#include "program/cli/actions.h"
#include "recipes/mirror/clusters.h"

namespace witan::cli {

inline constexpr int kCopyNeedsAttention = 3;  // as other commands that work and find a problem

class MirrorProcess {
 public:
  MirrorProcess(const ClientCommand& command, const Arguments& arguments) : command_(command), arguments_(arguments) {}

  // Must succeed before all other calls but print_failure(). A promotion has no source.
  Result<> open();
  const mirror::Prefixes& prefixes() const { return prefixes_; }
  client::Api& destination() { return *destination_.api; }
  mirror::Clusters clusters() { return {*source_.api, *destination_.api, prefixes_}; }
  os::Loop& loop() { return loop_; }
  os::Network& network() { return network_; }
  Logger log() const { return {sink_.get(), "mirror"}; }

  // Runs the loop until the argument of `start` gets a result, or until a signal, which gives `at_signal`. That
  // argument may be copied, and ignores later calls.
  template <class T, class Start>
  Result<T> run_until_done(Result<T> at_signal, Start start) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    const auto end = [this, result](Result<T> ended) {
      if (*result) return;
      if (!ended) blames_destination_ = destination_.api->has_last_call_failed();
      *result = std::move(ended);
      loop_.stop();
    };
    const os::Signals signals(loop_, [&](int /*number*/) { end(at_signal); });
    start(end);
    loop_.run();
    return **result;
  }
  // The same for one request, which a signal stops with an error.
  template <class T, class Start>
  Result<T> await(Start start) {
    return run_until_done<T>(Error{Code::Unknown, "it was stopped; repeat the command"}, std::move(start));
  }

  // Prints the error of the last operation, with the advice for the cluster that has failed.
  int print_failure(std::string_view task, const Error& error) const;

 private:
  // One cluster as the mirror reaches it.
  struct End {
    Result<> open(os::Loop& loop, os::Network& plain, const Connection& connection);

    std::optional<os::ClientNetwork> network;
    std::optional<client::Channel> channel;
    std::optional<client::Api> api;
  };

  const ClientCommand& command_;
  const Arguments& arguments_;
  mirror::Prefixes prefixes_;
  std::unique_ptr<LogSink> sink_;
  os::Network network_{os::NetworkOptions{.drops_undelivered = true}};
  os::Loop loop_{"mirror"};
  End source_;
  End destination_;
  bool blames_destination_ = false;
};

}  // namespace witan::cli
