#include "api/zookeeper/root_znode.h"

#include <string_view>
#include <utility>
#include <variant>

#include "core/store/acl.h"

namespace witan::api::zookeeper {

void RootZnode::ensure_exists() {
  if (std::exchange(known_, true)) return;
  store::ZnodeReads reads;
  reads.reads.push_back({.query = store::ZnodeQuery::Exists, .path = path_});
  client_.read_as({.session = {}, .generation = 0, .principals = {store::kSuperPrincipal}}, reads, 0,
                  [this](node::Answer<node::Done> answer) {
                    known_ = answer.has_value();
                    if (!answer) return;
                    const auto& found = std::get<store::ZnodeReadsResult>(answer->reply.result).items.at(0);
                    if (found.reason == store::Reason::ZnodeNotFound) create();
                  });
}

void RootZnode::create() {
  const std::string_view path = path_;
  for (size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
    store::ZnodeTxn txn;
    txn.operations.push_back({store::CreateZnode{.path = path.substr(0, end)}});
    creation_ = client_.propose_as(node::Caller::member(), txn, [this](const node::Outcome& outcome) {
      if (!std::holds_alternative<node::Done>(outcome)) known_ = false;
    });
    if (end == std::string_view::npos) return;
  }
}

}  // namespace witan::api::zookeeper
