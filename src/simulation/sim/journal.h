// Journal: the log of a world. Keeps the last lines for the report of a failure, and counts the lines of each kind,
// which shows the code paths that were taken.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "foundation/base/log.h"
#include "simulation/sim/system.h"

namespace witan::sim {

class Journal {
 public:
  static constexpr size_t kKept = 80;

  explicit Journal(const Scheduler& scheduler);
  ~Journal();
  LogSink* of(MachineId machine);
  // Adds a line of the simulator itself.
  void note(std::string line);

  const std::deque<std::string>& last_lines() const { return lines_; }
  // Number of lines of each kind: the text without words that contain digits.
  const std::map<std::string, uint64_t>& kinds() const { return kinds_; }
  // Also prints each line to standard error.
  void print_all(bool on) { print_ = on; }

 private:
  class Sink;
  void keep(std::string line);

  const Scheduler& scheduler_;
  std::map<MachineId, std::unique_ptr<Sink>> sinks_;
  std::deque<std::string> lines_;
  std::map<std::string, uint64_t> kinds_;
  bool print_ = false;
};

}  // namespace witan::sim
