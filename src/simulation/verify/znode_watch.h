// check_znode_watches(): checks the watch events on each connection of a ZooKeeper session. The rules:
//
//   watch-missed    before a reply or an event with a zxid, all events up to this zxid have come: the first event of a
//                   one-shot watch, every event of a persistent watch
//   watch-twice     a one-shot watch fires once, and no event comes twice
//   watch-invented  every event matches a change in the truth and a watch that was set for it
//   watch-again     SetWatches reports the changes that the client missed, as far as ZooKeeper's protocol does
#pragma once

#include <vector>

#include "simulation/verify/session.h"

namespace witan::verify {

std::vector<Violation> check_znode_watches(const Znodes& znodes, const SessionHistory& session);

}  // namespace witan::verify
