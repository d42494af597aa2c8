#include "recipes/mirror/commands/mirror_report.h"

#include <string_view>

#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/base/printable.h"
#include "foundation/wire/json.h"

namespace witan::cli {
namespace {

std::string_view difference_name(mirror::Difference::Kind kind) {
  switch (kind) {
    case mirror::Difference::Kind::Missing: return "missing";
    case mirror::Difference::Kind::Different: return "different";
    case mirror::Difference::Kind::Extra: return "extra";
  }
  return "?";
}

}  // namespace

std::string findings_text(const mirror::Findings& findings, const std::optional<mirror::Progress>& repair) {
  const std::string source =
      fmt::format("revision {} of the source ({} keys)", findings.revisions.source, findings.keys);
  const std::string obstacle = findings.obstacle.empty() ? "" : printable(findings.obstacle) + '\n';
  if (findings.equal()) return fmt::format("the copy equals {}\n{}", source, obstacle);
  std::string text;
  for (const mirror::Findings::Example& example : findings.examples) {
    text += fmt::format("{:<9}  {}\n", difference_name(example.kind), printable(example.key));
  }
  text += fmt::format("the copy differs from {}: {} missing, {} different, {} extra\n", source, findings.missing,
                      findings.different, findings.extra);
  if (repair) {
    return text + fmt::format("repaired: wrote {} changes; the copy has revision {} of the source\n", repair->changes,
                              repair->revision);
  }
  if (!obstacle.empty()) return text + obstacle;
  if (!findings.at_checkpoint) text += "no mirror has reached that revision, so the copy may only be behind\n";
  return text + "add --repair to make the copy equal\n";
}

std::string findings_json(const mirror::Findings& findings, const std::optional<mirror::Progress>& repair) {
  wire::JsonWriter out;
  out.open('{').field("equal", findings.equal()).field("revision", findings.revisions.source);
  out.field("at_checkpoint", findings.at_checkpoint).field("keys", findings.keys);
  out.field("missing", findings.missing).field("different", findings.different).field("extra", findings.extra);
  out.key("examples").open('[');
  for (const mirror::Findings::Example& example : findings.examples) {
    out.open('{').field("kind", difference_name(example.kind)).key("key").raw(json_string(example.key)).close('}');
  }
  out.close(']').optional("obstacle", findings.obstacle);
  if (repair) {
    out.key("repair").open('{').field("changes", repair->changes).field("revision", repair->revision).close('}');
  }
  return out.close('}').take() + '\n';
}

}  // namespace witan::cli
