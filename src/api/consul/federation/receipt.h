// Receipt: the record of a secondary datacenter that the primary one has accepted its replication token.
//
// The primary refuses a deleted token with the same words as a mistyped token, or a token that a restore has taken
// back. Only the deletion is a revocation. A refused token was deleted if it has a receipt, and the primary's tables
// have only moved forward since then.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "api/consul/routes.h"

namespace witan::api::consul {

// In the secondary, so that the next leader knows the receipt.
inline constexpr std::string_view kReceiptKey = "/witan/replication";
// In the primary. Each `consul snapshot restore` that replaces the tokens writes a random number at its end.
inline constexpr std::string_view kRestoredTokensKey = "/witan/tokens-restored";
inline constexpr std::string_view kPositionPath = "/v1/internal/datacenter/position";

// A state of the primary's tables.
struct TablesPosition {
  // The position of this member.
  static TablesPosition of(const Context& context);
  // Both use fields of an enclosing object.
  static TablesPosition read(const wire::Json& object);
  void write(wire::JsonWriter& out) const;

  // False if a restore lies between `earlier` and this position. An unknown position shows no restore.
  bool follows(const TablesPosition& earlier) const;

  std::string lineage;  // changes with each restore; empty: unknown, because the primary has an earlier release
  uint32_t revision = 0;
};

struct Receipt {
  // An empty or unreadable text gives a receipt for no token.
  static Receipt decode(std::string_view text);
  static Receipt stored_in(const View& view);
  bool is_for(std::string_view secret) const;

  std::string token;  // auth::hashed_secret()
  TablesPosition position;
};
std::string encode(const Receipt& receipt);

// The endpoint kPositionPath, which needs no token.
void serve_position(const Request& request, Context& context, Respond respond);

}  // namespace witan::api::consul
