// MemberId: the id of a member of the cluster. Printed in hexadecimal digits everywhere, as etcd does.
#pragma once

#include <cstdint>

#include <fmt/format.h>

#include "foundation/base/strong.h"

namespace witan {

using MemberId = Strong<struct MemberIdTag>;

inline constexpr MemberId kNoMember{};  // no member has the id 0

}  // namespace witan

template <>
struct fmt::formatter<witan::MemberId> : fmt::formatter<uint64_t> {
  template <class Context>
  auto format(witan::MemberId id, Context& context) const {
    // Not fmt::format_to, which would compile the formatters of all types in every unit (cmake/precompiled.h).
    auto out = context.out();
    for (const char digit : fmt::format("{:x}", id.value)) *out++ = digit;
    return out;
  }
};
