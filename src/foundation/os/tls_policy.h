// TlsPolicy: the rules of a port with certificates, and of the connections to such a port.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/base/time.h"

namespace witan::os {

class TlsCredentials;

// The only item of PeerInfo::identities for a server that TlsPolicy::linked_servers has admitted.
inline constexpr std::string_view kLinkedServer = "a server of another datacenter";

enum class ClientCertificates : uint8_t {
  Ignored,
  Optional,  // a certificate that a client sends must be valid
  Required,
};

// The connections between members whose certificates must fit their hosts (certified_hosts.h).
enum class ComparedHosts : uint8_t { None, Outgoing, All };

struct TlsPolicy {
  enum class Ends : uint8_t {
    ClientAndServer,  // the server's certificate must have the host to which the client connects
    Members,          // both certificates must be valid for servers; hosts are not compared
    Group,            // every certificate of the authorities is valid for both ends; hosts are not compared
  };

  Ends ends = Ends::ClientAndServer;
  ClientCertificates client_certificates = ClientCertificates::Ignored;
  // The other end must have one of these names as its common name or as an alternative name; empty: any name.
  std::vector<std::string> allowed_names{};
  // An alternative name of the other end must be valid for one of these hosts; empty: no such rule.
  std::vector<std::string> allowed_hosts{};
  bool members_are_servers = true;  // false: a member may connect with a certificate that is only for clients
  bool only_common_name = false;    // alternative names do not count for `allowed_names`
  bool names_users = true;  // false: PeerInfo::common_name stays empty, so that no API takes the name for a user
  // The name that a server must have instead of its host; empty: none. Among members, an accepted connection without
  // this name, or without a certificate, must begin with `guest_preface`.
  std::string server_name{};
  std::string guest_preface{};
  // A port also accepts the server certificates of these authorities; null: none. Such a connection must begin with
  // `link_preface`, and PeerInfo has none of its certificate's names, so that these authorities cannot name a user.
  std::shared_ptr<const TlsCredentials> linked_servers{};
  std::string link_preface{};
  // Replaces the usual advice for a client whose authority the server does not trust.
  std::string trust_advice{};
  // Among members, one name of the server must satisfy this function; null: no such rule.
  std::function<bool(std::string_view)> is_server_name{};
  bool verifies_server = true;
  // Both ends may close only their sending side. An end of the input without TLS's closing alert breaks the connection.
  bool half_closes = false;
  // The output consists of packets that begin with their length in four bytes, and no record holds parts of two. After
  // each packet, kazoo waits for its socket, and overlooks what OpenSSL has left of a record until its next ping.
  bool has_record_per_packet = false;
  // With CertificateTexts: a protocol that both ends agree on in an extension of TLS 1.3, and which is then
  // PeerInfo::alpn. Other programs ignore the extension, whereas a server of Go refuses an unknown name in ALPN.
  std::string own_protocol{};
  bool only_tls13 = false;
  bool only_tls12 = false;
  std::string ciphers{};                 // for TLS 1.2, from cipher_list_of(); empty: OpenSSL's default
  std::vector<std::string> protocols{};  // of ALPN; a server prefers the first, and a client offers all
  bool accepts_plain = false;            // the first bytes of a connection select plain text or TLS
  std::string answer_to_plain{};         // otherwise sent to a client without TLS
  // Each new connection first checks the files for changes, for a process without a thread that does so.
  bool reloads_on_use = false;

  Duration handshake = seconds(10);  // an accepted connection is closed if its handshake takes longer
  // The begun handshakes on each loop of a listener. Up to eight times as many connections wait (handshakes.h).
  size_t max_handshakes = 1024;
  std::string port_name{};  // for the log: "the etcd port"
  Logger log{};
};

}  // namespace witan::os
