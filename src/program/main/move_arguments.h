// The arguments of `witan zookeeper-word` and `witan import consul`.
#pragma once

#include "program/cli/import/import_consul.h"
#include "program/main/word_command.h"

namespace CLI {
class App;
}

namespace witan::server {

// The parser fills `command`.
CLI::App* declare_word(CLI::App& app, WordCommand& command);
void declare_import_consul(CLI::App& import, cli::ImportConsul& command);

}  // namespace witan::server
