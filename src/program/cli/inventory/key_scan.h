// Reads a range of any size page by page, so that the memory of a command does not grow with the range.
#pragma once

#include <functional>
#include <string>

#include "client/connection/messages.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "witan/client.h"

namespace witan::cli {

using VisitKey = std::function<void(const client::KeyValue&)>;

// Visits the keys in byte order, on the calling thread. Each page has the latest revision, so no compaction interrupts
// a scan. Errors: those of client::Pager.
Result<> scan_range(const Client& client, const client::RangeRequest& range, const VisitKey& visit);
// An empty prefix selects all keys.
Result<> scan_prefix(const Client& client, const std::string& prefix, const VisitKey& visit);
// The same with the time of the member and the stamp of the key's last write. Both are 0 if the server sends no times.
struct KeyTimes {
  WallTime now;
  WallTime written;
};
Result<> scan_with_times(const Client& client, const std::string& prefix,
                         const std::function<void(const client::KeyValue&, KeyTimes)>& visit);
// As scan_prefix(), but without values. Shows its progress if there are many keys.
Result<> scan_names(const Client& client, const std::string& prefix, const VisitKey& visit);

}  // namespace witan::cli
