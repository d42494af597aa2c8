// HashReader: etcd's HashKV, a checksum of the keys at a revision that members can compare.
#include <algorithm>

#include "core/store/state.h"
#include "core/store/store.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"

namespace witan::store {

struct HashReader::Progress {
  const State& state;
  Pin pin;
  HashKv out;
  std::string from;
  bool done = false;
  std::string scratch;

  void add(std::string_view key, const Version& version);
};

// Hashes only what a read at the revision sees. So the hash does not change with compaction, and members with different
// compaction progress get the same hash.
void HashReader::Progress::add(std::string_view key, const Version& version) {
  scratch.clear();
  put_fixed64(scratch, key.size());
  scratch.append(key);
  for (const int64_t number :
       {version.mod_revision.value, version.create_revision.value, version.version, version.lease.value,
        version.created.ms(), version.modified.ms(), static_cast<int64_t>(version.value.size())}) {
    put_fixed64(scratch, static_cast<uint64_t>(number));
  }
  out.hash = crc32c(scratch, out.hash);
  out.hash = crc32c(version.value.view(), out.hash);
}

OrFailure<HashReader> Store::start_hash(Revision revision) const {
  const Failure failure = state_->readable(revision);
  if (failure) return std::unexpected(failure);
  const HashKv begin{.hashed = revision > Revision(0) ? revision : state_->revision, .compacted = state_->compacted};
  return HashReader(std::unique_ptr<HashReader::Progress>(
      new HashReader::Progress{.state = *state_, .pin = state_->pins.hold(begin.hashed), .out = begin}));
}

HashReader::HashReader(std::unique_ptr<Progress> progress) : progress_(std::move(progress)) {}
HashReader::HashReader(HashReader&&) noexcept = default;
HashReader& HashReader::operator=(HashReader&&) noexcept = default;
HashReader::~HashReader() = default;

bool HashReader::step(size_t budget) {
  Progress& p = *progress_;
  if (p.done) return true;
  size_t looked = 0;
  const Index& index = p.state.index;
  for (Index::Place place = index.seek(p.from, p.out.hashed); place.found(); index.advance(place, p.out.hashed)) {
    if (looked++ >= std::max<size_t>(budget, 1)) {
      p.from = place.key();
      return false;
    }
    if (const Version* const version = place.chain().at(p.out.hashed)) p.add(place.key(), *version);
  }
  p.done = true;
  p.pin = Pin();
  return true;
}

HashKv HashReader::result() const {
  CHECK(progress_->done, "result() before step() has returned true");
  return progress_->out;
}

}  // namespace witan::store
