// Blocking calls of etcd's API that the library has no functions for, over the connection and the login of a Client.
// Errors are those of client::Api, with the text of the server.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/connection/api.h"
#include "core/store/recovery_commands.h"
#include "foundation/base/result.h"
#include "foundation/env/disk.h"
#include "program/cli/cluster/progress.h"
#include "witan/client.h"

namespace witan::cli {

Result<std::string> call_member(const Client& client, std::string_view path, std::string_view request,
                                client::Api::Effect effect);

// See client::Channel::extend_timeouts_while_receiving(). The client must have no session.
void extend_timeouts_while_receiving(const Client& client);

// Parses a message of protobuf. Error: Unknown.
template <class Response>
Result<Response> parse_response(std::string_view bytes) {
  Response response;
  const bool is_valid = response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  if (!is_valid) return fail(Code::Unknown, "the server sent an invalid response");
  return response;
}

struct Download {
  uint64_t bytes = 0;
  int64_t revision = 0;  // the file has at least this revision, and so all writes that ended before the call
  uint64_t cluster = 0;
};

enum class Freshness : uint8_t {
  Confirmed,  // by a quorum
  OfMember,   // Download::revision is only that of the member, which may lag
};

// Writes the stream of Maintenance.Snapshot to the empty `file`. Further error: Io.
Result<Download> download_snapshot(const Client& client, env::File& file, Progress& progress,
                                   Freshness freshness = Freshness::Confirmed);

// Passes the pieces of that stream to `take`, on another thread. An error of `take` ends the download.
using TakeSnapshot = Function<Result<>(std::string_view bytes, uint64_t remaining)>;
Result<Download> download_snapshot(const Client& client, TakeSnapshot take, Freshness freshness = Freshness::Confirmed);

// witan.Archive/Note.
Result<> note_backup(const Client& client, const store::BackupNote& note);

}  // namespace witan::cli
