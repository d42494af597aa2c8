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
    return fmt::format_to(context.out(), "{:x}", id.value);
  }
};
