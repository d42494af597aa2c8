#include "program/cli/cluster/progress.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include <fmt/format.h>

namespace witan::cli {

Progress::Progress() : is_terminal_(::isatty(STDERR_FILENO) == 1) {}

void Progress::show(std::string_view stage, uint64_t done, uint64_t total) {
  constexpr uint64_t kLargeStage = 1'000'000;  // bytes or keys
  const uint64_t percent = total == 0 ? 0 : std::min(done, total) * 100 / total;
  const uint64_t step = is_terminal_ ? percent : total < kLargeStage ? 0 : percent / 10;
  if (stage == stage_ && step == step_) return;
  stage_ = stage;
  step_ = step;
  const std::string text = step == 0 ? std::string(stage) : fmt::format("{}: {} %", stage, percent);
  std::fputs((is_terminal_ ? "\r\x1b[K" + text : text + '\n').c_str(), stderr);
}

std::function<void(std::string_view, uint64_t, uint64_t)> Progress::callback() {
  return [this](std::string_view stage, uint64_t done, uint64_t total) { show(stage, done, total); };
}

void Progress::clear() {
  if (is_terminal_ && !stage_.empty()) std::fputs("\r\x1b[K", stderr);
  stage_ = {};
}

}  // namespace witan::cli
