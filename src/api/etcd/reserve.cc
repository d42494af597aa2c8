#include "api/etcd/reserve.h"

#include <string>
#include <utility>

#include "core/serving/reserve.h"
#include "foundation/base/coding.h"

namespace witan::api::etcd {
namespace {

constexpr uint32_t kUseReserveField = 1000;  // far above the numbers that etcd may add

}  // namespace

Space space_of(std::string_view request) {
  Space space = Space::Quota;
  FieldReader fields(request);
  while (fields.next()) {
    if (fields.field() != kUseReserveField || fields.type() != WireType::Varint) continue;
    space = fields.boolean() ? Space::Reserve : Space::Quota;
  }
  return space;
}

void propose_within(Space space, Service& service, CallKey call, const store::Body& body,
                    Function<void(node::Outcome)> done) {
  node::Caller writer = service.writer(call);
  writer.allows_late_reply = true;
  if (space == Space::Quota) return service.client().propose(writer, body, std::move(done));
  const ReserveUser user{std::string(service.transport().subject(call)), writer.requester, std::string(writer.remote),
                         writer.tried};
  propose_with_reserve(service.client(), user, body, std::move(done));
}

}  // namespace witan::api::etcd
