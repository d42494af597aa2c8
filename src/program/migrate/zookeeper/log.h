// LogReader: reads ZooKeeper's transaction logs.
#pragma once

#include <cstdint>
#include <optional>

#include "program/migrate/zookeeper/input.h"
#include "program/migrate/zookeeper/transaction.h"

namespace witan::migrate::zookeeper {

// The end of the records in a file.
struct LogEnd {
  uint64_t offset = 0;      // position after the last complete record
  bool torn = false;        // an incomplete record begins at `offset`
  bool more_bytes = false;  // `offset` is followed by more than the zeros with which ZooKeeper preallocates files
};

// Reads one file, record by record. Memory: one record. As in ZooKeeper, a log ends at a record with length 0 or
// without its last byte, because ZooKeeper never writes after such a place. A record with a wrong checksum is damage.
class LogReader {
 public:
  // `in` must outlive the reader.
  explicit LogReader(Input& in) : in_(in) {}

  Decoded<> open();
  // The next record; nothing at the end. Requires that open() succeeded and that no error has occurred since.
  Decoded<std::optional<Transaction>> next();
  // Position of the last record that next() returned.
  uint64_t record_offset() const { return record_; }
  // Reads the rest of the file. Requires that next() has returned nothing.
  Decoded<LogEnd> end();

 private:
  Input& in_;
  uint64_t record_ = 0;
  LogEnd end_;
};

}  // namespace witan::migrate::zookeeper
