// RootZnode: creates the znode that clients see as "/" if it is missing, because clients expect that "/" exists.
#pragma once

#include <string>
#include <utility>

#include "core/node/client.h"

namespace witan::api::zookeeper {

// All calls run on the loop of `client`, which runs no callback after the object is destroyed.
class RootZnode {
 public:
  // `path` is the znode's path in the store (Options::root).
  RootZnode(node::Client& client, std::string path) : client_(client), path_(std::move(path)) {}
  RootZnode(const RootZnode&) = delete;
  RootZnode& operator=(const RootZnode&) = delete;

  // Creates the znode and its parents unless they exist. Call it again at each view of the cluster, because an attempt
  // can fail. After a successful attempt the call has no effect.
  void ensure_exists();
  // The proposal that created the znode; 0: the znode existed. The first read of each session waits for the proposal.
  node::ProposalTicket creation() const { return creation_; }

 private:
  void create();

  node::Client& client_;
  const std::string path_;
  bool known_ = false;  // the znode exists, or an attempt is in progress
  node::ProposalTicket creation_ = 0;
};

}  // namespace witan::api::zookeeper
