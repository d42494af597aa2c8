#include "client/connection/denial.h"

#include <algorithm>
#include <string>
#include <utility>

#include "foundation/base/coding.h"

namespace witan::client {

// The messages are ExplainRequest and ExplainResponse of foundation/proto/etcd/access.proto.
void explain_denial(Channel& channel, DeniedRequest denied, Duration timeout, Function<void(Error)> done) {
  constexpr size_t kMaxRepeatedBytes = size_t{256} << 10;  // a larger request is not worth a second upload
  std::string question;
  FieldWriter fields(question);
  fields.bytes(1, denied.path);
  if (denied.message.size() <= kMaxRepeatedBytes) fields.bytes(2, denied.message);
  auto on_answer = [error = std::move(denied.error), done = std::move(done)](const RpcResult& result) mutable {
    FieldReader answer(result.message);
    const bool is_explained = result.ok() && answer.next() && answer.field() == 1;
    if (is_explained) error.message.append("; ").append(answer.bytes());
    done(std::move(error));
  };
  channel.call("/witan.Access/Explain", std::move(question), std::clamp<Duration>(timeout, milliseconds(1), seconds(1)),
               std::move(on_answer));
}

}  // namespace witan::client
