// Roots: the public state of the mesh's certificate authority, which all datacenters share (formats/mesh.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/wire/json.h"
#include "services/mesh/certificates.h"

namespace witan::mesh {

inline constexpr std::string_view kRootsKey = "/witan/mesh/roots";
inline constexpr size_t kMaxRoots = 16;

struct Lifetimes {
  Duration leaf = std::chrono::hours(72);
  Duration intermediate = std::chrono::days(365);
  Duration root = std::chrono::days(3650);

  // Error: Invalid, with the field of Consul's configuration.
  Result<> check() const;
};

struct Root {
  Certificate certificate;
  std::string name;
  uint32_t bits = 256;
  std::string cross_signed;  // the same name and key, signed by the previous root; may be empty
  Duration longest_leaf{};   // the highest Lifetimes::leaf while the root was active
  WallTime retires_at;       // when the root is removed; 0 for the active root
};

enum class Succession : uint8_t {
  CrossSigned,  // holders of only the old roots accept the new certificates
  Unsigned,     // the old roots stay, but the key of the old root is not used
  Alone,        // the old roots are removed at once
};

struct Roots {
  std::string trust_domain;
  Lifetimes lifetimes;
  std::vector<Root> roots;  // oldest first; not empty after the first add_root()

  const Root& active() const { return roots.back(); }
  const Root* find(std::string_view fingerprint) const;  // null: none
  // The cross-signed certificates that lead from the root with this fingerprint to each older root.
  std::string bridges_from(std::string_view fingerprint) const;

  // Makes a root of `key` the active one. `old_key` is that of the active root, for Succession::CrossSigned. Errors:
  // those of issue(); Refused, above kMaxRoots.
  Result<> add_root(const KeyPair& key, WallTime now, Succession succession, std::string_view old_key = {});
  // Removes the roots whose leaves have expired. Returns false if there are none.
  bool retire(WallTime now);
};

// True in the last third of the time of a certificate.
bool is_due(const Certificate& certificate, WallTime now);

void write_certificate(wire::JsonWriter& out, const Certificate& certificate);
Certificate read_certificate(wire::Json in);

std::string encode(const Roots& roots);
// Error: Corrupt.
Result<Roots> decode_roots(std::string_view value);
// The answer of /v1/connect/ca/roots. All roots share one key, and show its `revision` as their indexes.
std::string roots_json(const Roots& roots, int64_t revision = 0);

}  // namespace witan::mesh
