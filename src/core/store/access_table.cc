#include "core/store/access_table.h"

#include <memory>
#include <optional>
#include <utility>
#include "core/store/feature_level.h"

namespace witan::store {

// The result is decoded again, so that the state never has tables that a snapshot could not restore.
Reason AccessTable::apply(std::string_view change, uint32_t level) {
  std::optional<auth::Change> decoded = auth::decode_change(change);
  if (!decoded || (level < kFeatureOfLogins && uses_logins(*decoded))) return Reason::BadArguments;
  if (level < kFeatureOfGrants && uses_grants(decoded->put)) return Reason::BadArguments;
  if (level < kFeatureOfGrantOwners && uses_previous_credentials(decoded->put)) return Reason::BadArguments;
  if (level < kFeatureOfGrantOwners && uses_logouts_or_resets(decoded->put)) return Reason::BadArguments;
  if (decoded->put.revision != judge_.tables().revision) return Reason::VersionMismatch;
  const Blob encoded = auth::encode(auth::apply_change(judge_.tables(), std::move(*decoded)));
  return restore(encoded) ? Reason::None : Reason::QuotaExceeded;
}

bool AccessTable::restore(std::string_view tables) {
  std::optional<auth::Tables> decoded =
      tables.size() > auth::kMaxTablesBytes ? std::nullopt : auth::decode_tables(tables);
  if (decoded) replace(std::move(*decoded), Blob(tables));
  return decoded.has_value();
}

void AccessTable::follow_level(uint32_t level) {
  const bool binds = level >= kFeatureOfDenials;
  if (binds == judge_.tables().denials_bind_root) return;
  const auto tables = std::make_shared<auth::Tables>(judge_.tables());
  tables->denials_bind_root = binds;
  judge_ = auth::Judge(tables);
}

void AccessTable::replace(auth::Tables tables, Blob encoded) {
  if (!encoded_.is_null()) digest_.remove(RowHash(RowHash::Kind::Access).bytes(encoded_).value());
  encoded_ = std::move(encoded);
  digest_.add(RowHash(RowHash::Kind::Access).bytes(encoded_).value());
  tables.denials_bind_root = judge_.tables().denials_bind_root;
  judge_ = auth::Judge(std::make_shared<const auth::Tables>(std::move(tables)));
}

}  // namespace witan::store
