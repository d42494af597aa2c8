// Progress: shows the stages of long work on standard error. A terminal gets one line that changes; a file or a pipe
// gets a line for each stage, and for each tenth of a large stage.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

namespace witan::cli {

class Progress {
 public:
  Progress();
  ~Progress() { clear(); }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  // `stage` is a constant. A `total` of 0 shows only the stage.
  void show(std::string_view stage, uint64_t done = 0, uint64_t total = 0);
  // Returns a function that calls show().
  std::function<void(std::string_view, uint64_t, uint64_t)> callback();
  // Removes the line of a terminal, before other output.
  void clear();

 private:
  const bool is_terminal_;
  std::string_view stage_;  // empty: nothing is shown
  uint64_t step_ = 0;
};

}  // namespace witan::cli
