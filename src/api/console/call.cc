#include "api/console/call.h"

#include <variant>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

namespace witan::console {

Result<std::string> bytes_of(const wire::Json& base64) {
  std::string bytes;
  if (!absl::Base64Unescape(base64.text(), &bytes)) return fail(Code::Invalid, "a key or a value is not in base64");
  return bytes;
}

std::string base64_of(std::string_view bytes) {
  return absl::Base64Escape(absl::string_view(bytes.data(), bytes.size()));
}

std::string lease_text(store::LeaseId lease) { return fmt::format("{:x}", static_cast<uint64_t>(lease.value)); }

void write_key(wire::JsonWriter& out, const store::KeyVersion& key, size_t max_value) {
  const store::Version& version = *key.version;
  out.open('{').field("key", base64_of(key.key)).field("value", base64_of(version.value.view().substr(0, max_value)));
  out.field("size", version.value.size()).field("version", version.version);
  out.field("created", version.create_revision.value).field("modified", version.mod_revision.value);
  out.field("created_ms", version.created.ms()).field("modified_ms", version.modified.ms());
  if (version.lease != store::LeaseId(0)) out.field("lease", lease_text(version.lease));
  out.close('}');
}

Error denied(std::string_view what) { return {Code::Refused, fmt::format("you have no right to {}", what)}; }

Error error_of(const node::NotApplied& refusal) {
  switch (refusal.refusal) {
    case node::Refusal::Denied: return denied("do this");
    case node::Refusal::TooLarge: return {Code::Invalid, refusal.message};
    case node::Refusal::NoMemory:
    case node::Refusal::TooManyRequests: return {Code::Exhausted, refusal.message};
    default: return {Code::Unavailable, refusal.message + "; the page Cluster shows the members"};
  }
}

Error error_of(const store::Failure& failure) {
  using enum store::Reason;
  switch (failure.reason) {
    case PermissionDenied: return denied("do this");
    case RevisionCompacted: return {Code::OutOfRange, "the history of this revision was compacted"};
    case RevisionInFuture: return {Code::OutOfRange, "this member has not reached that revision"};
    case KeyNotFound: return {Code::NotFound, "the key does not exist"};
    case LeaseNotFound: return {Code::NotFound, "the lease or session has ended already"};
    case NoSpace: return {Code::Exhausted, "the memory quota is reached: delete keys, or raise memory-quota"};
    case PrefixIsFull:
      return {Code::Exhausted, failure.explain("the quota of a prefix is reached: the page Load shows the quotas")};
    case QuotaExceeded: return {Code::Exhausted, "a quota of ZooKeeper is reached"};
    case WritesAreHeld: return {Code::Unavailable, std::string(store::kWritesAreHeld)};
    case CorruptCluster: return {Code::Unavailable, "the alarm CORRUPT stops all writes: restore a backup"};
    default:
      return {Code::Invalid, fmt::format("the store refuses the request ({})", static_cast<int>(failure.reason))};
  }
}

Result<> result_of(const node::Outcome& outcome) {
  if (const auto* refused = std::get_if<node::NotApplied>(&outcome)) return std::unexpected(error_of(*refused));
  const auto* const done = std::get_if<node::Done>(&outcome);
  if (done == nullptr) return fail(Code::Unknown, "the cluster has not answered: the change may still take effect");
  if (done->reply.failure) return std::unexpected(error_of(done->reply.failure));
  return {};
}

Result<const discovery::View*> view_of(const Context& context) {
  if (context.registry.view == nullptr) {
    return fail(Code::Unavailable, "this member runs no registry: start it with --consul-listen or --dns-listen");
  }
  const discovery::View& view = context.registry.view->view();
  if (!view.ready()) return fail(Code::Unavailable, "this member is still reading the registry");
  return &view;
}

}  // namespace witan::console
