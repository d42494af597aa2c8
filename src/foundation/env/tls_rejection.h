// The text of a TLS failure that lasts until a file or a setting changes, such as an unknown authority.
//
// The text itself has the mark, because a rejection has two ways: the error of Network::connect(), and the reason of
// ConnectionHandler::on_closed(). In TLS 1.3 a server rejects a certificate after the client's handshake has ended.
#pragma once

#include <string>
#include <string_view>

namespace witan::env {

inline constexpr std::string_view kTlsAdviceMark = ". To fix TLS, ";

// Requires: the server has read no request of the connection.
inline std::string tls_rejection(std::string cause, std::string_view advice) {
  cause.append(kTlsAdviceMark).append(advice);
  return cause;
}

inline bool is_tls_rejection(std::string_view text) { return text.contains(kTlsAdviceMark); }

// Ends the error of a handshake between servers that have no cluster key in common.
inline constexpr std::string_view kNoCommonKey =
    "the cluster files, or the files of --cluster-key-file, must have a key in common";

}  // namespace witan::env
