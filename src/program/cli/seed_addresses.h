// The addresses in the operator's context follow the seeds of the cluster file, and keep the operator's edits.
//
// To tell an edit from an outdated seed, the context records the seeds for which it was written. The record is a
// comment, because released programs reject a context with an unknown field.
#pragma once

#include <string>
#include <vector>

#include "foundation/env/address.h"
#include "foundation/os/files/credential_text.h"

namespace witan::cli {

// Updates the fields `endpoints`, `zookeeper` and `consul`, or creates them in a `context` without fields. A field
// follows if it names all former seeds with one port; that port and all other addresses of the field stay. Returns a
// sentence for each field that has changed, and for each edited field that a change of the seeds has not reached.
std::vector<std::string> follow_seeds(os::CredentialText& context, const std::vector<env::Address>& seeds);

}  // namespace witan::cli
