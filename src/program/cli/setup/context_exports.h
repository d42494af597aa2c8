// The settings with which the clients of other projects use a context, for `witan context show`.
#pragma once

#include "foundation/os/files/contexts.h"
#include "program/cli/setup/setup_report.h"

namespace witan::cli {

// Error of all three: Refused, if the client cannot use the credentials of this context.

// Lines for a shell, with the variables of etcdctl and consul.
Result<SetupReport> export_variables(const os::Context& context);
// The properties of ZooKeeper's Java client for TLS. `with_servers` adds the connection string, under Kafka's name.
Result<SetupReport> export_java_properties(const os::Context& context, bool with_servers);
// The JAAS file with which that client logs in by SASL.
Result<SetupReport> export_jaas_file(const os::Context& context);

}  // namespace witan::cli
