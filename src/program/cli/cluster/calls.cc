#include "program/cli/cluster/calls.h"

#include <utility>

#include "client/connection/denial.h"
#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/proto/etcd/archive.pb.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::cli {
namespace {

// Runs on the client's loop, while the caller waits. A slow disk so slows the stream down.
struct Receiver {
  static constexpr const char* kPath = "/etcdserverpb.Maintenance/Snapshot";

  Result<> write(std::string_view bytes) {
    const auto response = TRY(parse_response<etcdserverpb::SnapshotResponse>(bytes));
    download.bytes += response.blob().size();
    return take(response.blob(), response.remaining_bytes());
  }

  void start(client::Channel& channel) {
    const auto on_message = [this, &channel](std::string_view response) {
      const Result<> written = write(response);
      if (written) return;
      channel.close(stream);
      finish(written.error());
    };
    stream = channel.open_download(kPath, "", on_message, [this, &channel](const auto& result) {
      if (result.ok()) return finish(download);
      const Error error = client::error_of(result);
      if (!client::Login::is_denial(error)) return finish(error);
      client::explain_denial(channel, {kPath, "", error}, seconds(1), [this](const Error& told) { finish(told); });
    });
  }

  // The caller destroys this object as soon as it has the result.
  void finish(Result<Download> result) { std::exchange(done, nullptr)(std::move(result)); }

  TakeSnapshot take;
  library::Done<Download> done{};
  client::Channel::StreamKey stream = 0;
  Download download{};
};

}  // namespace

Result<std::string> call_member(const Client& client, std::string_view path, std::string_view request,
                                client::Api::Effect effect) {
  library::Engine& engine = *library::Access::engine(client);
  return engine.wait<std::string>([&](client::Api& api, library::Done<std::string> done) {
    api.call(path, std::string(request), effect, engine.timeout(), std::move(done));
  });
}

void extend_timeouts_while_receiving(const Client& client) {
  library::Access::engine(client)->post([](client::Api& api) { api.channel().extend_timeouts_while_receiving(); });
}

// A member sends its own state, which may lag. So a linearizable read on the same connection comes first.
Result<Download> download_snapshot(const Client& client, TakeSnapshot take, Freshness freshness) {
  library::Engine& engine = *library::Access::engine(client);
  Receiver receiver{std::move(take)};
  return engine.wait<Download>([&](client::Api& api, library::Done<Download> done) {
    receiver.done = std::move(done);
    const client::RangeRequest no_key{
        .key = "witan", .range_end = "witan", .serializable = freshness == Freshness::OfMember, .count_only = true};
    api.range(no_key, engine.timeout(), [&](const Result<client::RangeResponse>& read) {
      if (!read) return receiver.finish(read.error());
      receiver.download.revision = read->header.revision;
      receiver.download.cluster = read->header.cluster_id;
      receiver.start(api.channel());
    });
  });
}

Result<Download> download_snapshot(const Client& client, env::File& file, Progress& progress, Freshness freshness) {
  uint64_t size = 0;
  return download_snapshot(
      client,
      [&](std::string_view bytes, uint64_t remaining) -> Result<> {
        TRY(file.write_at(size, {&bytes, 1}));
        size += bytes.size();
        progress.show("receiving the data", size, size + remaining);
        return {};
      },
      freshness);
}

// A repeated note has no further effect.
Result<> note_backup(const Client& client, const store::BackupNote& note) {
  witanpb::BackupNote request;
  request.set_history(note.history);
  request.set_new_history(note.new_history);
  request.set_covered_ms(note.covered_ms);
  TRY(call_member(client, "/witan.Archive/Note", request.SerializeAsString(), client::Api::Effect::Reads));
  return {};
}

}  // namespace witan::cli
