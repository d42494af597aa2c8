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

  void set_failing(bool is_failing) { shared_->is_failing = is_failing; }

 private:
  struct Shared {
    std::atomic<bool> is_failing = false;
    std::unique_ptr<client::Reporter> reporter;  // used on the loop only
  };

  const Client& client_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace witan::cli
