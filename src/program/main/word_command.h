// `witan zookeeper-word`: sends a four-letter word, also with TLS and the stores of Java. zkServer.sh uses it.
#pragma once

#include <string>
#include <vector>
#include "foundation/base/result.h"
#include "program/settings/sources.h"

namespace witan::server {

struct WordCommand {
  std::string word;
  std::string address;
  std::vector<std::string> defined;  // the -D properties of a client of ZooKeeper
};

// Returns the answer. Errors have the cause.
Result<std::string> ask_word(const WordCommand& command, const config::ConfigSources& sources);

}  // namespace witan::server
