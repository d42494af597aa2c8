// The fields of a placement's records that belong to versions and to weights, as JSON.
#pragma once

#include <cstdint>
#include <string_view>

#include "foundation/wire/json.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// A number above the range of int64_t reads as its maximum, which no check accepts.
int64_t read_number(const wire::Json& json, int64_t fallback = 0);

Version read_version(const wire::Json& in);
NamedAmounts read_amounts(const wire::Json& in);
Extensions read_extensions(const wire::Json& definition);
VersionRecord read_version_record(const wire::Json& in);
CeilingRecord read_ceilings(const wire::Json& in);

// Each function adds fields to the open object.
void write_version(wire::JsonWriter& out, std::string_view name, const Version& version);
void write_amounts(wire::JsonWriter& out, std::string_view name, const NamedAmounts& amounts);
void write_extensions(wire::JsonWriter& out, const Extensions& extensions);
void write_version_record(wire::JsonWriter& out, const VersionRecord& record);
void write_ceilings(wire::JsonWriter& out, const CeilingRecord& record);

}  // namespace witan::placement
