#include "core/node/state/snapshots.h"

#include <algorithm>
#include <utility>

#include "foundation/base/check.h"

namespace witan::node {
namespace {

// Bytes of the state that are encoded in one turn of the loop, which takes about a millisecond (core P4).
constexpr size_t kSliceBytes = size_t{256} << 10;

}  // namespace

Result<std::optional<LoadedSnapshot>> load_newest(wal::SnapshotFiles& files) {
  auto newest = TRY(files.newest());
  if (!newest) return std::optional<LoadedSnapshot>();
  auto reader = TRY(files.read(newest->meta.index));
  store::SnapshotDecoder decoder;
  for (;;) {
    const auto piece = TRY(reader->next());
    if (piece.empty()) break;
    TRY(decoder.feed(piece));
  }
  auto store = TRY(decoder.finish());
  return std::optional<LoadedSnapshot>(LoadedSnapshot{reader->meta(), newest->bytes, std::move(store)});
}

Result<> append_state(wal::SnapshotWriter& writer, store::Store& store) {
  constexpr size_t kPieceBytes = size_t{1} << 20;
  store::SnapshotEncoder encoder(store);
  std::string piece;
  for (bool more = true; more;) {
    piece.clear();
    more = encoder.next(kPieceBytes, piece);
    TRY(writer.append(piece));
  }
  return {};
}

// ---- Writing ------------------------------------------------------------------------------------

// Data of the worker's tasks. The loop does not access it while a task runs.
struct Snapshots::OnWorker {
  std::unique_ptr<wal::SnapshotWriter> writer;
  std::string piece;
  bool last = false;
  Result<uint64_t> result = 0;
};

struct Snapshots::Job {
  raft::SnapshotMeta meta;
  std::unique_ptr<store::SnapshotEncoder> encoder;
  Function<void(Result<uint64_t>)> done;
  std::shared_ptr<OnWorker> worker = std::make_shared<OnWorker>();
  bool durable = false;  // the log is durable up to meta.index
  bool held = false;     // the last piece is encoded and waits for `durable`
};

Snapshots::Snapshots(std::shared_ptr<wal::SnapshotFiles> files, env::Worker& worker, uint64_t newest_bytes,
                     Logger logger)
    : files_(std::move(files)), worker_(worker), logger_(std::move(logger)), newest_bytes_(newest_bytes) {}

Snapshots::~Snapshots() = default;

void Snapshots::write(store::Store& store, raft::SnapshotMeta meta, Function<void(Result<uint64_t>)> done) {
  CHECK(!job_, "one snapshot is written at a time");
  job_ = std::make_unique<Job>();
  job_->meta = meta;
  job_->encoder = std::make_unique<store::SnapshotEncoder>(store);
  job_->done = std::move(done);
  logger_.info("writing a snapshot at entry {}", meta.index);
  worker_.run(
      [files = files_.get(), worker = job_->worker, meta = std::move(meta)] {
        if (auto writer = files->write(meta)) {
          worker->writer = std::move(*writer);
        } else {
          worker->result = std::unexpected(std::move(writer.error()));
        }
      },
      [this, worker = job_->worker] { on_written(worker); });
}

// The worker has written a piece, completed the file, or failed.
void Snapshots::on_written(const std::shared_ptr<OnWorker>& worker) {
  if (!job_ || job_->worker != worker) return;  // abandon() was called
  if (!worker->result) return finish_job(std::move(worker->result));
  if (worker->last) return finish_job(worker->result);
  worker->piece.clear();
  worker->last = !job_->encoder->next(kSliceBytes, worker->piece);
  job_->held = worker->last && !job_->durable;
  if (!job_->held) write_piece();
}

void Snapshots::write_piece() {
  const std::shared_ptr<OnWorker>& worker = job_->worker;
  worker_.run(
      [files = files_.get(), worker, index = job_->meta.index] {
        if (auto appended = worker->writer->append(worker->piece); !appended) {
          worker->result = std::unexpected(std::move(appended.error()));
        } else if (worker->last) {
          worker->result = worker->writer->finish();
          if (worker->result) (void)files->remove_before(index);  // an error only leaves old files on the disk
        }
      },
      [this, worker] { on_written(worker); });
}

void Snapshots::durable(raft::Index index) {
  if (!job_ || job_->meta.index != index) return;
  job_->durable = true;
  if (std::exchange(job_->held, false)) write_piece();
}

void Snapshots::finish_job(Result<uint64_t> result) {
  const std::unique_ptr<Job> job = std::move(job_);
  if (result) {
    newest_bytes_ = *result;
    logger_.info("the snapshot at entry {} is durable, {} bytes", job->meta.index, *result);
  } else {
    // The error itself is reported by the caller, which receives it through `done`.
    logger_.info("the snapshot at entry {} failed", job->meta.index);
  }
  job->done(std::move(result));
}

void Snapshots::abandon() { job_.reset(); }

// ---- Loading ------------------------------------------------------------------------------------

void Snapshots::load(Function<void(Result<std::optional<LoadedSnapshot>>)> done) {
  auto loaded = std::make_shared<Result<std::optional<LoadedSnapshot>>>();
  worker_.run([files = files_.get(), loaded] { *loaded = load_newest(*files); },
              [loaded, done = std::move(done)]() mutable { done(std::move(*loaded)); });
}

}  // namespace witan::node
