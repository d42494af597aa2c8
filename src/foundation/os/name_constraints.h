// Checks the X.509 extension Name Constraints, which limits the names for which a CA may issue certificates (RFC 5280,
// 4.2.1.10). Private to os.
#pragma once

struct x509_st;

namespace witan::os {

// True if the name constraints of `issuer` allow the alternative names of `certificate`, by the rules of Go. Unlike in
// RFC 5280, a domain for mail or URIs includes its subdomains. The common name is no host name.
bool go_permits_names(const x509_st* issuer, x509_st* certificate);

}  // namespace witan::os
