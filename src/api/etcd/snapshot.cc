// Maintenance.Snapshot: streams the member's state in the format of docs/internals/formats/snapshot.md, as `etcdctl
// snapshot save` expects it: blobs of 32 KiB, then a blob of 32 bytes with the SHA-256 of all earlier ones. etcdctl
// expects the digest after a multiple of 512 bytes, so the state is padded (snapshot_padding.h). As in etcd,
// remaining_bytes does not count the digest.
#include <string>
#include <utility>

#include "api/etcd/handlers.h"
#include "api/etcd/snapshot_padding.h"
#include "core/store/feature_level.h"
#include "foundation/base/check.h"
#include "foundation/base/digest.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

constexpr size_t kBlobBytes = size_t{32} << 10;
// Bytes sent before the client has read them.
constexpr size_t kAhead = size_t{256} << 10;

class PaddedState final : public SnapshotContainer {
 public:
  explicit PaddedState(uint64_t length) : length_(length) {}

  uint64_t size() const override { return padded_snapshot_bytes(length_); }
  void add(std::string_view state, std::string& out) override { out.append(state); }
  bool finish(std::string& out) override {
    append_snapshot_padding(out, length_);
    return true;
  }

 private:
  const uint64_t length_;
};

class SnapshotCall final : public StreamHandler {
 public:
  SnapshotCall(Service& service, CallKey call) : service_(service), call_(call) {}

  void on_message(std::string_view message) override {
    etcdserverpb::SnapshotRequest request;
    if (started_ || !service_.parse_stream(call_, message, request)) return;
    started_ = true;
    service_.client().snapshot(service_.caller(call_), [&service = service_, call = call_](auto answer) {
      auto* self = static_cast<SnapshotCall*>(service.transport().handler(call));
      if (self == nullptr) return;
      if (!answer) return service.fail(call, status_of(answer.error()));
      self->begin(std::move(*answer));
    });
  }

  void on_user_agent() override { is_foreign_ = true; }
  void on_writable() override { read(); }
  void on_access() override {
    if (!service_.access().standing(service_.transport().subject(call_)).may_back_up()) {
      service_.fail(call_, Error::PermissionDenied);
    }
  }

 private:
  void begin(std::unique_ptr<node::SnapshotStream> stream) {
    stream_ = std::move(stream);
    if (const MakeSnapshotContainer make = service_.options().foreign_snapshots; make != nullptr && is_foreign_) {
      container_ = make({stream_->remaining(), stream_->revision.value, stream_->keys});
    } else {
      container_ = std::make_unique<PaddedState>(stream_->remaining());
    }
    remaining_ = container_->size();
    read();
  }

  void read() {
    if (stream_ == nullptr || reading_ || service_.transport().pending(call_) > kAhead) return;
    reading_ = true;
    stream_->next(kBlobBytes, [&service = service_, call = call_](const node::Answer<Blob>& piece) {
      auto* self = static_cast<SnapshotCall*>(service.transport().handler(call));
      if (self != nullptr) self->on_piece(piece);
    });
  }

  void on_piece(const node::Answer<Blob>& piece) {
    reading_ = false;
    if (!piece) return service_.fail(call_, status_of(piece.error()));
    if (piece->empty()) return finish();
    container_->add(piece->view(), buffer_);
    send_full();
    read();
  }

  void send_full() {
    size_t sent = 0;
    for (; buffer_.size() - sent >= kBlobBytes; sent += kBlobBytes) {
      send(std::string_view(buffer_).substr(sent, kBlobBytes));
    }
    buffer_.erase(0, sent);
  }

  void finish() {
    const bool is_complete = container_->finish(buffer_);
    send_full();
    if (!is_complete) return read();
    if (!buffer_.empty()) send(buffer_);
    CHECK(remaining_ == 0, "{} bytes of a snapshot of {} are missing", remaining_, container_->size());
    const auto digest = digest_.finish();
    respond({reinterpret_cast<const char*>(digest.data()), digest.size()});
    // The commands of this project note their backups themselves, after they have checked the file. Other clients
    // may fail to store what they have received.
    if (is_foreign_ && service_.client().view().leader != kNoMember) {
      const store::BackupNote note{.covered_ms = begun_.ms, .is_download = true};
      service_.client().propose(node::Caller::member(), note, [](const auto&) {});
    }
    service_.transport().finish(call_, {});
  }

  void send(std::string_view blob) {
    remaining_ -= blob.size();
    digest_.update(blob);
    respond(blob);
  }

  void respond(std::string_view blob) {
    etcdserverpb::SnapshotResponse response;
    response.set_remaining_bytes(remaining_);
    response.set_blob(blob.data(), blob.size());
    response.set_version(kStorageVersion);
    service_.send(call_, response);
  }

  Service& service_;
  const CallKey call_;
  std::unique_ptr<node::SnapshotStream> stream_;
  Sha256 digest_;
  std::string buffer_;  // less than one blob
  std::unique_ptr<SnapshotContainer> container_;
  const WallTime begun_ = service_.access().now();
  bool is_foreign_ = false;  // the client is of another project, and the feature level allows its special treatment
  uint64_t remaining_ = 0;   // unsent bytes of the container
  bool started_ = false;
  bool reading_ = false;
};

}  // namespace

std::unique_ptr<StreamHandler> maintenance_snapshot(Service& service, CallKey call) {
  return std::make_unique<SnapshotCall>(service, call);
}

}  // namespace witan::api::etcd
