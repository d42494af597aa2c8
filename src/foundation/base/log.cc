#include "foundation/base/log.h"

namespace witan {

void Logger::write(LogLevel level, fmt::string_view format, fmt::format_args args) const {
  if (sink_ != nullptr && sink_->enabled(level)) sink_->write(level, module_, fmt::vformat(format, args));
}

}  // namespace witan
