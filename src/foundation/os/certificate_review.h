// Finds all problems of the certificates of a server, without a connection.
#pragma once

#include <string>
#include <vector>
#include "foundation/base/time.h"
#include "foundation/os/certificate_files.h"

namespace witan::os {

struct CertificateFindings {
  std::vector<std::string> refusals;  // the files cannot be loaded
  std::vector<std::string> doubts;    // the other end of a connection will probably refuse the certificate
};

// The ends at which other members see a certificate, and verify it with the same authorities.
struct MemberEnds {
  bool accepts = false;
  bool connects = false;
  std::string name{};  // that the members demand; empty: none
};

// Blocks. Each finding names its file.
CertificateFindings review_certificates(const CertificateFiles& files, const MemberEnds& ends = {});

struct CertificateFacts {
  std::string subject;  // such as "CN=root"
  WallTime begin;
};

// Error: Invalid, unless the text is a certificate in PEM format.
Result<CertificateFacts> facts_of_certificate(const std::string& pem);

}  // namespace witan::os
