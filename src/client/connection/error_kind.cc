#include "client/connection/error_kind.h"

#include <cstddef>

namespace witan::client {
namespace {

struct ErrorText {
  ErrorKind kind;
  std::string_view start;
  std::string_view end = {};  // for a text with a variable middle
};

// The first matching row decides, so a longer text comes before its own beginning. Older versions of etcd send some
// errors of their package "auth" untranslated.
constexpr ErrorText kErrorTexts[] = {
    {ErrorKind::TooManyOperations, "etcdserver: too many operations"},
    {ErrorKind::TooManyRequests, "etcdserver: too many requests"},
    {ErrorKind::TooManyWatchers, "witan: this user has too many watchers"},
    {ErrorKind::RequestTooLarge, "etcdserver: request is too large"},
    {ErrorKind::MessageTooLarge, "received message larger than max"},
    {ErrorKind::MessageTooLarge, "received message after decompression larger than max"},
    {ErrorKind::MessageTooLarge, "trying to send message larger than max"},
    {ErrorKind::MessageTooLarge, "Received message larger than max"},  // a proxy on gRPC's C library
    {ErrorKind::MessageTooLarge, "Sent message larger than max"},
    {ErrorKind::NoSpace, "etcdserver: mvcc: database space exceeded"},
    {ErrorKind::PrefixMemoryFull, "witan: database space exceeded", "raise --memory)"},
    {ErrorKind::PrefixFull, "witan: database space exceeded"},
    {ErrorKind::Compacted, "etcdserver: mvcc: required revision has been compacted"},
    {ErrorKind::WritesHeld, "writes are held after a restore"},

    // The service witan.History has its own texts.
    {ErrorKind::PrefixMemoryFull, "a prefix is full: ", "raise --memory)"},
    {ErrorKind::PrefixFull, "a prefix is full: "},
    {ErrorKind::Compacted, "the history is compacted up to revision "},

    {ErrorKind::PermissionDenied, "etcdserver: permission denied"},
    {ErrorKind::PermissionDenied, "auth: permission denied"},
    {ErrorKind::AuthenticationFailed, "etcdserver: authentication failed"},
    {ErrorKind::AuthenticationFailed, "auth: authentication failed"},
    {ErrorKind::NoCredentials, "etcdserver: user name is empty"},
    {ErrorKind::NoCredentials, "auth: user name is empty"},
    {ErrorKind::InvalidToken, "etcdserver: invalid auth token"},
    {ErrorKind::InvalidToken, "auth: invalid auth token"},
    {ErrorKind::OutdatedLogin, "etcdserver: revision of auth store is old"},
    {ErrorKind::OutdatedLogin, "auth: revision in header is old"},
    {ErrorKind::OutdatedLogin, "witan: access control was switched on; open the stream again with credentials"},
    {ErrorKind::NoCredentials, "it needs a user"},  // from the commands that ask all members
    {ErrorKind::NeedsTls, "This port needs TLS"},

    {ErrorKind::AuthNotEnabled, "etcdserver: authentication is not enabled"},
    {ErrorKind::RootUserMissing, "etcdserver: root user does not exist"},
    {ErrorKind::RootRoleMissing, "etcdserver: root user does not have root role"},
    {ErrorKind::InvalidAuthManagement, "etcdserver: invalid auth management"},
    {ErrorKind::UserNotFound, "etcdserver: user name not found"},
    {ErrorKind::UserExists, "etcdserver: user name already exists"},
    {ErrorKind::RoleNotFound, "etcdserver: role name not found"},
    {ErrorKind::RoleExists, "etcdserver: role name already exists"},
    {ErrorKind::RoleNotGranted, "etcdserver: role is not granted to the user"},
    {ErrorKind::PermissionNotGranted, "etcdserver: permission is not granted to the role"},

    {ErrorKind::BadMemberUrls, "etcdserver: given member URLs are invalid"},
    {ErrorKind::PeerUrlExists, "etcdserver: Peer URLs already exists"},
    {ErrorKind::LearnerNotReady, "etcdserver: can only promote a learner member which is in sync with leader"},
    {ErrorKind::MemberNotLearner, "etcdserver: can only promote a learner member"},
    {ErrorKind::TooManyLearners, "etcdserver: too many learner members in cluster"},
    {ErrorKind::NotEnoughStarted, "etcdserver: re-configuration failed due to not enough started members"},
    {ErrorKind::Unhealthy, "etcdserver: unhealthy cluster"},

    {ErrorKind::UnknownAccessMethod, "witan: issued credentials need feature level "},
    {ErrorKind::UnknownService, "unknown service"},
    {ErrorKind::UnknownAccessMethod, "unknown method ", " for service witan.Access"},
};

// The reason of a cancelled watch has the context "rpc error: code = ... desc = ".
bool is_error_context(std::string_view text) {
  return text.empty() || text.ends_with(": ") || text.ends_with(" (") || text.ends_with("desc = ");
}

}  // namespace

ErrorKind error_kind(std::string_view message) {
  for (size_t at = 0; at < message.size(); ++at) {
    if (!is_error_context(message.substr(0, at))) continue;
    const std::string_view rest = message.substr(at);
    for (const ErrorText& text : kErrorTexts) {
      if (rest.starts_with(text.start) && rest.ends_with(text.end)) return text.kind;
    }
  }
  return ErrorKind::Other;
}

}  // namespace witan::client
