#include "core/node/address_file.h"

#include <cstdint>
#include <string>

#include "foundation/env/replace_file.h"
#include "foundation/wire/json.h"

namespace witan::node {

peer::LastAddresses read_last_addresses(env::Disk& disk, const std::string& directory) {
  constexpr size_t kLargestFile = 128 << 10;  // 254 members with the longest host names
  const auto file = disk.open(directory + "/addresses", env::OpenMode::Read);
  if (!file) return {};
  std::string text(kLargestFile, '\0');
  text.resize((*file)->read_at(0, text).value_or(0));
  const wire::JsonDocument document(text);
  peer::LastAddresses addresses;
  for (const wire::Json& member : document.root().items()) {
    if (const Result<env::Address> address = env::parse_address(member["address"].text()))
      addresses[MemberId(member["id"].number<uint64_t>())] = *address;
  }
  return addresses;
}

Result<> write_last_addresses(env::Disk& disk, const std::string& directory, const peer::LastAddresses& addresses) {
  wire::JsonWriter out;
  out.open('[');
  for (const auto& [id, address] : addresses)
    out.open('{').field("id", id.value).field("address", address.text()).close('}');
  return env::replace_file(disk, directory, directory + "/addresses", out.close(']').take());
}

}  // namespace witan::node
