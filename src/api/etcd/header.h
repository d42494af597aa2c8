// Header: the ResponseHeader of almost every response.
#pragma once

#include <cstdint>
#include <string>

#include "core/store/types.h"
#include "foundation/base/coding.h"
#include "foundation/base/member_id.h"

namespace etcdserverpb {
class ResponseHeader;
}

namespace witan::api::etcd {

struct Header {
  uint64_t cluster = 0;
  MemberId member = kNoMember;
  store::Revision revision;  // 0: omitted, as in responses of Cluster
  uint64_t term = 0;
};

// Appends the header as field 1 of a response.
void put_header(std::string& out, const Header& header);
void fill(etcdserverpb::ResponseHeader& out, const Header& header);

}  // namespace witan::api::etcd
