#include "api/etcd/reserve.h"

#include <string>
#include <utility>

#include "core/serving/reserve.h"
#include "foundation/base/coding.h"

namespace witan::api::etcd {
namespace {

constexpr uint32_t kUseReserveField = 1000;  // far above the numbers that etcd may add
constexpr uint32_t kDespiteHoldField = 1001;

bool is_flag_set(std::string_view request, uint32_t field) {
  bool is_set = false;
  FieldReader fields(request);
  while (fields.next()) {
    if (fields.field() == field && fields.type() == WireType::Varint) is_set = fields.boolean();
  }
  return is_set;
}

}  // namespace

Space space_of(std::string_view request) {
  return is_flag_set(request, kUseReserveField) ? Space::Reserve : Space::Quota;
}

bool asks_to_pass_hold(std::string_view request) { return is_flag_set(request, kDespiteHoldField); }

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
