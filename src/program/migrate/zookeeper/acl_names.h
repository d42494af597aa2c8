// names_in_acls(): lists the identities that the ACLs of a tree name, for the reports of imports and exports.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

#include "program/migrate/zookeeper/imported.h"

namespace witan::migrate::zookeeper {

// Returns a text such as "digest:shop, sasl:kafka and 3 more", without the hashes of passwords. The text is empty if no
// entry has one of `schemes`.
std::string names_in_acls(const Imported& tree, std::initializer_list<std::string_view> schemes);
// Whether the ACL of the root keeps some callers from creating or deleting its children.
bool has_guarded_root(const Imported& tree);
// As names_in_acls(), for the users whose digest entries have the hashes of several passwords.
std::string users_with_several_digests(const Imported& tree);

}  // namespace witan::migrate::zookeeper
