#include "core/store/lease_holder.h"

#include <string>

namespace witan::store {

LeaseHolder::LeaseHolder(Parts parts) {
  if (parts.subject.empty() && parts.address.empty()) return;
  const std::string_view cut_address = parts.address.substr(0, kMaxAddress);
  std::string joined(1, static_cast<char>(cut_address.size()));
  joined.append(cut_address).append(parts.subject.substr(0, kMaxSubject));
  bytes_ = Blob(joined);
}

std::string_view LeaseHolder::subject() const {
  return empty() ? std::string_view() : bytes_.view().substr(1 + address().size());
}

std::string_view LeaseHolder::address() const {
  return empty() ? std::string_view() : bytes_.view().substr(1, static_cast<unsigned char>(bytes_.view().front()));
}

}  // namespace witan::store
