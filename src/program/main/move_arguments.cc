#include "program/main/move_arguments.h"

#include <CLI/CLI.hpp>

namespace witan::server {

CLI::App* declare_word(CLI::App& app, WordCommand& command) {
  CLI::App* word = app.add_subcommand("zookeeper-word", "Send a four-letter word of ZooKeeper, and print the answer.");
  word->add_option("WORD", command.word, "such as srvr or mntr")->required();
  word->add_option("ADDRESS", command.address, "HOST:PORT of the server")->required();
  word->add_option("-D", command.defined,
                   "zookeeper.client.secure=true, or a property zookeeper.ssl.*; may be repeated")
      ->type_name("NAME=VALUE")
      ->allow_extra_args(false)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  return word;
}

void declare_import_consul(CLI::App& import, cli::ImportConsul& command) {
  CLI::App* consul = import.add_subcommand(
      "consul", "Copy a running Consul into a running Witan: KV, ACLs with their secrets, queries, intentions.");
  consul->footer(
      "\nThe import only reads from Consul, verifies what it writes, and can be repeated. The variables CONSUL_* "
      "count\n"
      "for both sides, as do the flags for tokens and certificates, but not for a side with a context.\n");
  consul->add_option("ADDRESS", command.source, "the HTTP API of Consul; with https:// for TLS")->required();
  consul->add_option("--to", command.target, "the same API of Witan, instead of a context")->type_name("ADDRESS");
  consul->add_option("--to-context", command.target_context, "the context of Witan (default: the selected one)")
      ->type_name("NAME");
  consul->add_option("--token-file", command.client_flags["token-file"], "a management token of Consul")
      ->type_name("FILE");
  consul->add_option("--to-token-file", command.target_token_file, "one of Witan (default: the same token)")
      ->type_name("FILE");
  consul->add_option("--ca-file", command.client_flags["ca-file"], "the authorities of both sides")->type_name("FILE");
  consul->add_option("--client-cert", command.client_flags["client-cert"], "a certificate for both sides")
      ->type_name("FILE");
  consul->add_option("--client-key", command.client_flags["client-key"], "its private key")->type_name("FILE");
  consul->add_flag("--prune", command.prunes, "also delete the records of Witan that Consul lacks");
  consul->add_flag("--dry-run", command.dry_run, "only count the differences");
  consul->add_flag("--json", command.json, "print the report as JSON");
}

}  // namespace witan::server
