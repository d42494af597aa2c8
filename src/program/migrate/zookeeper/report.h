// Describes the result of an import as text or JSON.
#pragma once

#include <string>
#include <string_view>

#include "foundation/base/function.h"
#include "program/migrate/zookeeper/imported.h"

namespace witan::migrate::zookeeper {

// Text for people, in complete lines.
std::string describe(const Imported& imported);

// Writes one JSON object in pieces, with one line per znode: the report and all contents. Zxids and session ids are
// hexadecimal strings ("0x1f"), as ZooKeeper prints them. Data is base64, or null. cversion is the one that clients
// see.
void write_json(const Imported& imported, Function<void(std::string_view)>& write);

}  // namespace witan::migrate::zookeeper
