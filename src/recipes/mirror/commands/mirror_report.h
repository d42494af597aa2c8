// The output of `witan mirror --verify`.
#pragma once

#include <optional>
#include <string>

#include "recipes/mirror/copier.h"
#include "recipes/mirror/verification.h"

namespace witan::cli {

// Both return whole lines. `repair` is the result of the repair that has followed the verification, if any.
std::string findings_text(const mirror::Findings& findings, const std::optional<mirror::Progress>& repair);
std::string findings_json(const mirror::Findings& findings, const std::optional<mirror::Progress>& repair);

}  // namespace witan::cli
