#include "recipes/mirror/authorship.h"

#include <iterator>

#include "foundation/base/check.h"

namespace witan::mirror {

Authorship::Authorship(client::Revision checked, client::Revision stored_at)
    : checked_(checked), first_stored_at_(stored_at) {
  if (stored_at > checked) transactions_.insert(stored_at);
}

Authorship::Author Authorship::author_of(client::Revision revision) const {
  if (revision <= checked_ || transactions_.contains(revision)) return Author::Mirror;
  return revision < first_stored_at_ ? Author::Unknown : Author::Other;
}

bool Authorship::has_written_all(client::Revision latest) const {
  return latest - checked_ == std::ssize(transactions_);
}

// An absent key has the revision 0, and so passes.
client::Compare Authorship::condition(const std::string& key) const {
  const auto own = keys_.find(key);
  const client::Revision newest = own == keys_.end() ? checked_ : own->second;
  return client::Compare::mod_revision(key, client::CompareResult::Less, newest + 1);
}

void Authorship::on_checked(client::Revision revision) {
  CHECK(transactions_.empty() || *transactions_.rbegin() <= revision);
  checked_ = revision;
  transactions_.clear();
  keys_.clear();
}

}  // namespace witan::mirror
