// witan.History/Locate, Changes and Undo, for `witan history` and `witan undo`.
#include <string_view>
#include <utility>
#include "api/etcd/handlers.h"
#include "services/undo/changes.h"
#include "services/undo/run.h"

namespace witan::api::etcd {

namespace {

Status status_of_history(const witan::Error& error) {
  using wire::GrpcStatus;
  if (error == undo::denied()) return status_of(Error::PermissionDenied);
  switch (error.code) {
    case Code::Invalid: return {GrpcStatus::InvalidArgument, error.message};
    case Code::Refused: return {GrpcStatus::FailedPrecondition, error.message};
    case Code::OutOfRange: return {GrpcStatus::OutOfRange, error.message};
    case Code::Exhausted: return {GrpcStatus::ResourceExhausted, error.message};
    default: return {GrpcStatus::Unavailable, error.message};
  }
}

template <class Message>
Function<void(Result<Message>)> history_reply(Service& service, CallKey call) {
  return [&service, call](const Result<Message>& answer) {
    if (!answer) return service.fail(call, status_of_history(answer.error()));
    const Blob bytes = undo::encode(*answer);
    const bool has_memory = service.reserve(call, bytes.size());
    if (has_memory) service.transport().reply(call, bytes.view());
  };
}

}  // namespace

void history_locate(Service& service, CallKey call, std::string_view message) {
  const Result<undo::Moment> moment = undo::decode<undo::Moment>(message);
  if (!moment) return service.fail(call, Error::Unmarshal);
  const auto locate = [moment = *moment, now = service.access().now()](const store::Past& past) {
    return undo::locate(past, moment, now);
  };
  undo::read_past(service.client(), service.caller(call), locate, history_reply<undo::Location>(service, call));
}

void history_changes(Service& service, CallKey call, std::string_view message) {
  Result<undo::ChangesRequest> request = undo::decode<undo::ChangesRequest>(message);
  if (!request) return service.fail(call, Error::Unmarshal);
  auto list = [request = std::move(*request)](const store::Past& past) { return undo::list_changes(past, request); };
  undo::read_past(service.client(), service.caller(call), std::move(list),
                  history_reply<undo::ChangesPage>(service, call));
}

void history_undo(Service& service, CallKey call, std::string_view message) {
  Result<undo::UndoRequest> request = undo::decode<undo::UndoRequest>(message);
  if (!request) return service.fail(call, Error::Unmarshal);
  // A page of a backup needs much more memory than its bytes, so only that of root may wait for the state.
  if (request->backup && !service.access().standing(service.transport().subject(call)).rights->is_root()) {
    return service.fail(call, Error::PermissionDenied);
  }
  undo::run_page(service.client(), service.writer(call), std::move(*request),
                 history_reply<undo::UndoPage>(service, call));
}

}  // namespace witan::api::etcd
