#include "core/node/consensus/snapshot_transfer.h"

#include <utility>

#include "core/node/consensus/consensus.h"

namespace witan::node {

// ---- Sending ------------------------------------------------------------------------------------

// A snapshot file that is being sent. It is read on the worker.
class SnapshotTransfer::Source final : public peer::SnapshotSource {
 public:
  Source(SnapshotTransfer& owner, std::shared_ptr<wal::SnapshotChunks> chunks)
      : owner_(owner), chunks_(std::move(chunks)) {}
  uint64_t size() const override { return chunks_->size(); }
  void read(size_t max_bytes, Function<void(Result<Blob>)> done) override {
    auto piece = std::make_shared<Result<Blob>>();
    owner_.worker_.run(
        [chunks = chunks_, piece, offset = offset_, max_bytes] { *piece = chunks->read(offset, max_bytes); },
        [&owner = owner_, piece, done = std::move(done)]() mutable {
          if (!*piece && !owner.stopped_) owner.consensus_->on_unreadable_file(piece->error());
          done(std::move(*piece));
        });
    offset_ += max_bytes;
  }

 private:
  SnapshotTransfer& owner_;
  std::shared_ptr<wal::SnapshotChunks> chunks_;
  uint64_t offset_ = 0;
};

void SnapshotTransfer::send_newest(MemberId to, raft::Term term, Function<void(bool delivered)> done) {
  struct Opened {
    Result<std::shared_ptr<wal::SnapshotChunks>> chunks;
  };
  auto opened = std::make_shared<Opened>();
  worker_.run(
      [files = files_.get(), opened] {
        const auto newest = files->newest();
        if (!newest) {
          opened->chunks = std::unexpected(newest.error());
        } else if (!*newest) {
          opened->chunks = fail(Code::NotFound, "there is no snapshot yet");
        } else if (auto chunks = files->chunks((*newest)->meta.index)) {
          opened->chunks = std::shared_ptr<wal::SnapshotChunks>(std::move(*chunks));
        } else {
          opened->chunks = std::unexpected(std::move(chunks.error()));
        }
      },
      [this, opened, to, term, done = std::move(done)]() mutable {
        if (stopped_) return;
        if (!opened->chunks) {
          logger_.error("cannot send a snapshot to member {:x}: {}", to.value, opened->chunks.error().message);
          consensus_->on_unreadable_file(opened->chunks.error());
          return done(false);
        }
        send(to, term, std::move(*opened->chunks), std::move(done));
      });
}

void SnapshotTransfer::send(MemberId to, raft::Term term, std::shared_ptr<wal::SnapshotChunks> chunks,
                            Function<void(bool delivered)> done) {
  const raft::SnapshotMeta meta = chunks->meta();
  logger_.info("sending the snapshot at entry {} to member {:x}, {} bytes", meta.index, to.value, chunks->size());
  const auto sending = sending_.emplace(meta.index, LogHold());
  peers_->send_snapshot(to, term, meta, std::make_unique<Source>(*this, std::move(chunks)),
                        [this, sending, to, done = std::move(done)](bool delivered) mutable {
                          sending_.erase(sending);
                          if (!delivered) logger_.warn("the snapshot did not reach member {:x}", to.value);
                          done(delivered);
                        });
}

std::optional<raft::Index> SnapshotTransfer::needed_after(Instant now) {
  std::optional<raft::Index> lowest;
  for (auto& [index, hold] : sending_) {
    const bool is_held = hold.delay_cut(now);
    if (is_held && !lowest) lowest = index;
    if (!is_held)
      logger_.warn(
          "the log no longer waits for the slow transfer of the snapshot at entry {}: check the network and the disk "
          "of its receiver",
          index);
  }
  return lowest;
}

// ---- Receiving ----------------------------------------------------------------------------------

// A snapshot file that is being received. One is received at a time, because only the leader sends snapshots, and only
// its latest one is needed.
class SnapshotTransfer::Sink final : public peer::SnapshotSink {
 public:
  Sink(SnapshotTransfer& owner, MemberId from, raft::Term term, raft::SnapshotMeta meta, uint64_t size)
      : owner_(owner), worker_(owner.worker_), from_(from), term_(term), meta_(std::move(meta)), size_(size) {}
  ~Sink() override {
    owner_.receiving_ = false;
    // Deletes an unfinished file on the worker, because earlier tasks there may still use it.
    worker_.run([file = std::move(file_)] {}, [] {});
  }

  void write(Blob piece, Function<void(Result<>)> done) override {
    auto result = std::make_shared<Result<>>();
    worker_.run([files = owner_.files_.get(), file = file_, meta = meta_, size = size_, piece = std::move(piece),
                 result] { *result = append(*files, *file, meta, size, piece); },
                [result, done = std::move(done)]() mutable { done(std::move(*result)); });
  }

  void finish(Function<void(Result<>)> done) override {
    auto result = std::make_shared<Result<>>();
    worker_.run(
        [file = file_, result] {
          *result = file->receiver ? file->receiver->finish() : fail(Code::Invalid, "the snapshot is empty");
        },
        [&owner = owner_, from = from_, term = term_, meta = meta_, result, done = std::move(done)]() mutable {
          const bool good = result->has_value();
          done(std::move(*result));
          if (good && !owner.stopped_) owner.consensus_->snapshot_received(from, term, std::move(meta));
        });
  }

 private:
  struct Incoming {
    std::unique_ptr<wal::SnapshotReceiver> receiver;
  };

  static Result<> append(wal::SnapshotFiles& files, Incoming& file, const raft::SnapshotMeta& meta, uint64_t size,
                         const Blob& piece) {
    if (!file.receiver) {
      auto made = TRY(files.receive(meta, size));
      file.receiver = std::move(made);
    }
    return file.receiver->append(file.receiver->received(), piece.view());
  }

  SnapshotTransfer& owner_;
  env::Worker& worker_;
  const MemberId from_;
  const raft::Term term_;
  const raft::SnapshotMeta meta_;
  const uint64_t size_;
  std::shared_ptr<Incoming> file_ = std::make_shared<Incoming>();
};

std::unique_ptr<peer::SnapshotSink> SnapshotTransfer::receive(MemberId from, raft::Term term, raft::SnapshotMeta meta,
                                                              uint64_t size) {
  if (stopped_ || receiving_) return nullptr;
  receiving_ = true;
  logger_.info("receiving the snapshot at entry {} from member {:x}, {} bytes", meta.index, from.value, size);
  return std::make_unique<Sink>(*this, from, term, std::move(meta), size);
}

}  // namespace witan::node
