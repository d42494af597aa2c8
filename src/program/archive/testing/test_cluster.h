// TestCluster: a store with its log, as an archiver sees a cluster.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>
#include "core/store/feature_level.h"
#include "core/store/snapshot.h"
#include "foundation/proto/etcd/archive.pb.h"
#include "program/archive/catalog.h"
#include "program/archive/cluster.h"

namespace witan::archive {

class TestCluster final : public Cluster {
 public:
  struct Entry {
    Blob command;
    int64_t revision = 0;
    WallTime stamp;
    store::Digest digest;
  };

  TestCluster() { append(store::encode_mark(store::kFeatureLevel)); }

  void write(const store::Body& body) {
    now.ms += 1000;
    append(store::encode({.header = {.stamp = now}, .body = body}));
  }
  // As if all disks were set back to the entry `index`.
  void set_back(uint64_t index) {
    store_ = std::make_unique<store::Store>();
    log.resize(index);
    for (const Entry& entry : std::exchange(log, {})) append(entry.command);
  }

  Result<std::string> read(uint64_t first, uint64_t last) override {
    TRY(before_call());
    witanpb::LogPage page;
    witanpb::Position& applied = *page.mutable_applied();
    applied.set_history(store_->backups().history);
    applied.set_index(log.size());
    applied.set_revision(log.back().revision);
    applied.set_stamp_ms(log.back().stamp.ms);
    applied.set_digest_high(log.back().digest.high);
    applied.set_digest_low(log.back().digest.low);
    page.set_asked_ms(now.ms);
    page.set_first(first);
    for (uint64_t index = first; first > cut && index <= std::min({last, first + 2, log.size()}); ++index) {
      page.add_terms(1);
      page.add_commands(std::string(log[index - 1].command.view()));
    }
    return page.SerializeAsString();
  }

  Result<> note(const store::BackupNote& note) override {
    TRY(before_call());
    write(note);
    return before_call();  // the answer may be lost, too
  }

  Result<std::unique_ptr<store::Store>> download() override {
    TRY(before_call());
    std::string bytes;
    store::SnapshotEncoder(*store_).next(SIZE_MAX, bytes);
    store::SnapshotDecoder decoder;
    TRY(decoder.feed(bytes));
    return decoder.finish();
  }

  const store::BackupRecord& backups() const { return store_->backups(); }

  std::vector<Entry> log;  // from index 1 on
  uint64_t cut = 0;        // read() lacks the entries up to this index
  WallTime now{1'000'000};
  std::function<Result<>()> before_call = [] { return Result<>(); };

 private:
  void append(const Blob& command) {
    store_->apply(log.size() + 1, store::decode(command.view()).value(), false);
    log.push_back({command, store_->revision().value, store_->largest_stamp(), store_->digest()});
  }

  std::unique_ptr<store::Store> store_ = std::make_unique<store::Store>();
};

}  // namespace witan::archive
