// ArchiverReport: runs a client::Reporter on the loop of a Client, for an archiver whose own calls block.
#pragma once

#include <atomic>
#include <memory>
#include <string_view>

#include "client/connection/reporter.h"
#include "foundation/base/time.h"
#include "witan/client.h"

namespace witan::cli {

class ArchiverReport {
 public:
  // `client` must outlive this object. `place` is the directory or the URL of the archive.
  ArchiverReport(const Client& client, std::string_view place);
  ~ArchiverReport();
  ArchiverReport(const ArchiverReport&) = delete;
  ArchiverReport& operator=(const ArchiverReport&) = delete;

  // A round of copying has ended. The archiver also counts as failing if the next round, which begins after `pause`,
  // takes too long, because a disk that hangs gives no error.
  void end_round(bool has_failed, Duration pause);

 private:
  // Runs on the loop. Prints the reason when a round becomes overdue.
  bool is_failing();

  const Client& client_;
  std::atomic<Instant> round_due_;
  bool was_overdue_ = false;  // used on the loop only
  std::atomic<bool> is_failing_ = false;
  std::unique_ptr<client::Reporter> reporter_;  // used on the loop only
};

}  // namespace witan::cli
