// witan.Archive/Read and Note, for `witan archive` and `witan backup`.
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include "api/etcd/handlers.h"
#include "foundation/proto/etcd/archive.pb.h"

namespace witan::api::etcd {

namespace {

witanpb::LogPage message_of_page(const node::LogPage& page) {
  witanpb::LogPage out;
  witanpb::Position& applied = *out.mutable_applied();
  applied.set_history(page.history);
  applied.set_index(page.applied_index);
  applied.set_revision(page.revision.value);
  applied.set_stamp_ms(page.stamp.ms);
  applied.set_digest_high(page.digest[0]);
  applied.set_digest_low(page.digest[1]);
  for (const node::LogPage::Entry& entry : page.entries) {
    out.add_terms(entry.term);
    out.add_commands(std::string(entry.command.view()));
  }
  return out;
}

}  // namespace

void archive_read(Service& service, CallKey call, std::string_view message) {
  witanpb::LogRange request;
  if (!service.parse(call, message, request)) return;
  const auto reply = [&service, call, first = request.first(),
                      asked = service.access().now()](const node::Answer<node::LogPage>& page) {
    if (!page) return service.fail(call, status_of(page.error()));
    witanpb::LogPage response = message_of_page(*page);
    response.set_asked_ms(asked.ms);
    response.set_first(first);
    service.reply(call, response);
  };
  service.client().read_log(service.caller(call), {request.first(), request.last()}, reply);
}

void archive_note(Service& service, CallKey call, std::string_view message) {
  witanpb::BackupNote request;
  if (!service.parse(call, message, request)) return;
  const store::BackupNote note{request.history(), request.new_history(), request.covered_ms()};
  service.client().propose(service.writer(call), note, [&service, call](const node::Outcome& outcome) {
    const auto* const refused = std::get_if<node::NotApplied>(&outcome);
    if (refused != nullptr && refused->refusal == node::Refusal::Other) {  // the feature level is too low
      return service.fail(call, {wire::GrpcStatus::FailedPrecondition, refused->message});
    }
    // The next Read shows the archiver that the cluster has another history.
    const auto* const done = std::get_if<node::Done>(&outcome);
    const bool is_outdated = done != nullptr && done->reply.failure.reason == store::Reason::VersionMismatch;
    if (const std::optional<Status> error = is_outdated ? std::nullopt : error_of(outcome))
      return service.fail(call, *error);
    service.transport().reply(call, std::string_view());
  });
}

}  // namespace witan::api::etcd
