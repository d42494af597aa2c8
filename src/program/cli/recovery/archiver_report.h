// ArchiverReport: runs a client::Reporter on the loop of a Client, for an archiver whose own calls block.
#pragma once

#include <atomic>
#include <memory>
#include <string_view>

#include "client/connection/reporter.h"
#include "witan/client.h"

namespace witan::cli {

class ArchiverReport {
 public:
  // `client` must outlive this object. `place` is the directory or the URL of the archive.
  ArchiverReport(const Client& client, std::string_view place);
  ~ArchiverReport();
  ArchiverReport(const ArchiverReport&) = delete;
  ArchiverReport& operator=(const ArchiverReport&) = delete;

  void set_failing(bool is_failing) { is_failing_ = is_failing; }

 private:
  const Client& client_;
  std::atomic<bool> is_failing_ = false;
  std::unique_ptr<client::Reporter> reporter_;  // used on the loop only
};

}  // namespace witan::cli
