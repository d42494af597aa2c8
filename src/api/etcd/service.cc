#include "api/etcd/service.h"

#include <google/protobuf/message_lite.h>

namespace witan::api::etcd {
namespace {

bool parse_into(std::string_view message, google::protobuf::MessageLite& out) {
  return out.ParseFromArray(message.data(), static_cast<int>(message.size()));
}

}  // namespace

Service::Service(env::Loop& loop, node::Client& client, Transport& transport, const Options& options, Logger log)
    : loop_(loop), client_(client), transport_(transport), options_(options), log_(std::move(log)), rng_(options.seed),
      access_(loop, client, options.access), watches_(client), turns_(loop) {}

Service::~Service() = default;

node::Caller Service::caller(CallKey call) const {
  node::Caller out = node::Caller::of(transport_.subject(call));
  out.remote = transport_.remote(call);
  if (access_.on_trial()) out.tried = std::make_shared<const auth::TriedCaller>(transport_.tried_caller(call));
  return out;
}

node::Caller Service::writer(CallKey call) {
  node::Caller out = caller(call);
  out.requester = transport_.requester(call);
  return out;
}

Header Service::header(store::Revision revision, uint64_t term) const {
  return {.cluster = client_.cluster_id(), .member = client_.member_id(), .revision = revision, .term = term};
}

void Service::reply(CallKey call, const google::protobuf::MessageLite& message) {
  transport_.reply(call, message.SerializeAsString());
}

void Service::send(CallKey call, const google::protobuf::MessageLite& message) {
  Chain bytes;
  bytes.append(message.SerializeAsString());
  transport_.send(call, std::move(bytes));
}

bool Service::reserve(CallKey call, size_t bytes, const env::Reservation& reserved) {
  if (bytes <= env::MemoryBudget::kSmall) return true;
  env::MemoryShare share(options_.memory, env::MemoryUse::Answers);
  if (reserved != nullptr) share.take(*reserved);
  const bool fits = share.grow_to(bytes);
  fits ? transport_.hold(call, share) : fail(call, Error::NoAnswerMemory);
  return fits;
}

bool Service::parse(CallKey call, std::string_view message, google::protobuf::MessageLite& out) {
  if (parse_into(message, out)) return true;
  fail(call, Error::Unmarshal);
  return false;
}

bool Service::parse_stream(CallKey call, std::string_view message, google::protobuf::MessageLite& out) {
  if (parse_into(message, out)) return true;
  fail(call, Error::UnmarshalStream);
  return false;
}

const node::Done* Service::settle(CallKey call, const node::Outcome& outcome) {
  const std::optional<Status> error = error_of(outcome);
  if (!error) return &std::get<node::Done>(outcome);
  fail(call, *error);
  return nullptr;
}

const node::Done* Service::settle(CallKey call, const node::Answer<node::Done>& answer) {
  const std::optional<Status> error = error_of(answer);
  if (!error) return &*answer;
  fail(call, *error);
  return nullptr;
}

std::optional<Status> error_of(const node::Outcome& outcome) {
  if (const auto* done = std::get_if<node::Done>(&outcome)) {
    if (!done->reply.failure) return std::nullopt;
    return status_of(done->reply.failure);
  }
  if (const auto* refused = std::get_if<node::NotApplied>(&outcome)) return status_of(*refused);
  return status_of(std::get<node::Unknown>(outcome));
}

std::optional<Status> error_of(const node::Answer<node::Done>& answer) {
  if (!answer) return status_of(answer.error());
  if (!answer->reply.failure) return std::nullopt;
  return status_of(answer->reply.failure);
}

}  // namespace witan::api::etcd
