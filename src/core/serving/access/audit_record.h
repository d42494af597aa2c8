// AuditRecord: one request, as the audit log and the log of denials get it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace witan::api {

// No field may contain a secret.
struct AuditRecord {
  enum class Outcome : uint8_t { Done, Denied, Failed };
  std::string_view api;  // "etcd", "zookeeper" or "consul"
  std::string_view operation;
  std::string_view subject;
  std::string_view remote;
  std::string_view target;  // the key, path or name; cut at kMaxTarget bytes
  Outcome outcome = Outcome::Done;
  std::string_view reason{};  // of a denial, if the API has several; not in the audit log

  static constexpr size_t kMaxTarget = 512;
};

}  // namespace witan::api
