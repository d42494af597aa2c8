// ConsulCopy: the state of one run of `witan import consul`.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>
#include "program/cli/cluster/progress.h"
#include "program/cli/consul_flags.h"
#include "program/cli/import/import_consul.h"

namespace witan::cli {

inline constexpr size_t kListedSurplus = 100;

struct CopyCount {
  std::string_view kind;
  size_t found = 0;    // in Consul
  size_t written = 0;  // of these; in a dry run: different
  size_t surplus = 0;  // only in Witan; deleted with --prune
};

struct ConsulCopy {
  const ImportConsul& command;
  ConsulClient source;
  ConsulClient target;
  Progress progress{};
  std::vector<CopyCount> counts{};
  std::vector<std::string> not_carried{};  // records, each with its cause
  std::vector<std::string> notes{};        // kinds of state that no import carries
  std::vector<std::string> surplus{};      // the first kListedSurplus records of each kind that only Witan has
  std::set<std::string> spared{};          // the ids of the records that --prune leaves alone

  // Lists a record that Witan refuses. Returns only the error of an outage, which ends the import.
  Result<> excuse(std::string_view record, const Error& error);
};

// Returns the body. An error names the server and the path.
Result<std::string> get_from(const ConsulClient& client, const ConsulUrl& url);

// Like ConsulClient::call(), but the error of an outage names the server.
Result<ConsulAnswer> send_to(const ConsulClient& client, std::string_view method, const ConsulUrl& url,
                             std::string_view body);

// Each of these writes what differs, and reads that back.
Result<> copy_entries(ConsulCopy& copy);
Result<> copy_records(ConsulCopy& copy, bool with_acls);

}  // namespace witan::cli
