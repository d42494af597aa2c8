// Spells the subject of a certificate as Java does, because ZooKeeper's ACLs compare that text. Private to os.
#pragma once

#include <string>

struct X509_name_st;

namespace witan::os {

// As X500Principal.getName(): RFC 2253, in which only nine attributes have a name and all others are OID=#hex.
std::string java_name_of(const X509_name_st* subject);

}  // namespace witan::os
