#include "foundation/base/lasting_warning.h"

#include <string>
#include <utility>

namespace witan {

void LastingWarning::set_raised(bool is_raised) {
  if (is_raised == is_raised_) return;
  is_raised_ = is_raised;
  line_.clear();
  log_.count_lasting_warning(name_, is_raised ? 1 : -1);
}

void LastingWarning::raise_with(std::string line) {
  set_raised(true);
  if (line == line_) return;
  line_ = std::move(line);
  level_ == LogLevel::Error ? log_.error("{}", line_) : log_.warn("{}", line_);
}

}  // namespace witan
