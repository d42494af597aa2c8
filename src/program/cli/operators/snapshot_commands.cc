// `consul snapshot`.

#include <algorithm>
#include <array>
#include <vector>

#include <fmt/format.h>

#include "api/consul/operators/archive.h"
#include "foundation/os/input_file.h"
#include "foundation/wire/json.h"
#include "program/cli/cluster/new_backup.h"
#include "program/cli/operators/actions.h"

namespace witan::cli {
namespace {

using api::consul::ArchiveReader;
using api::consul::ArchiveRecord;

constexpr Duration kSnapshotTimeout = seconds(3600);

Result<std::string> snapshot_path(const GoFlags& flags) {
  if (flags.arguments.empty()) return fail(Code::Invalid, "Missing FILE argument");
  return flags.arguments[0];
}

Result<std::string> read_snapshot(const GoFlags& flags) {
  const std::string path = TRY(snapshot_path(flags));
  return in_context("Error opening snapshot file: " + path,
                    os::read_whole_file(path, api::consul::kMaxArchiveBytes >> 20));
}

Result<> verify_archive(ArchiveReader& reader) {
  bool is_complete = false;
  while (!is_complete) is_complete = TRY(in_context("Error verifying snapshot", reader.step()));
  return {};
}

Result<> write_archive(const std::string& path, std::string_view bytes) {
  TRY(require_local_path(path));
  NewBackup part;
  TRY(part.create(path));
  TRY(part.file().write_at(0, {&bytes, 1}));
  Progress progress;
  std::vector<std::string> warnings;
  TRY(part.publish(progress, warnings));
  print_warnings(warnings);
  return {};
}

struct RecordStats {
  std::string name;
  size_t count = 0;
  size_t bytes = 0;
};

// The names are those of Consul's types of records. The largest type comes first.
std::vector<RecordStats> stats_of_records(const std::vector<ArchiveRecord>& records) {
  std::vector<RecordStats> stats = {{"Register"},      {"Session"},   {"KVS"}, {"ConfigEntry"},
                                    {"PreparedQuery"}, {"ConnectCA"}, {"ACL"}};
  constexpr std::array<size_t, ArchiveRecord::kKinds> kTypeOfKind = {0, 0, 0, 1, 2, 3, 4, 5, 6};
  for (const ArchiveRecord& record : records) {
    RecordStats& type = stats[kTypeOfKind.at(static_cast<size_t>(record.kind))];
    ++type.count;
    type.bytes += record.bytes();
  }
  std::erase_if(stats, [](const RecordStats& type) { return type.count == 0; });
  std::ranges::sort(stats, std::greater(), &RecordStats::bytes);
  return stats;
}

std::string short_size(size_t bytes) {
  const size_t unit = bytes >= size_t{1} << 20 ? 2 : bytes >= 1024 ? 1 : 0;
  std::string number = fmt::format("{:.1f}", static_cast<double>(bytes) / static_cast<double>(size_t{1} << 10 * unit));
  if (number.ends_with(".0")) number.resize(number.size() - 2);
  return number + std::array{"B", "KB", "MB"}.at(unit);
}

int print_snapshot_json(const api::consul::ArchiveMeta& meta, const std::vector<RecordStats>& stats) {
  wire::JsonWriter out;
  out.open('{').key("Meta").open('{').field("ID", meta.id).field("Size", meta.size).field("Index", meta.index);
  out.field("Term", meta.term).field("Version", meta.version).close('}').key("Stats").open('[');
  for (const RecordStats& type : stats) {
    out.open('{').field("Name", type.name).field("Sum", type.bytes).field("Count", type.count).close('}');
  }
  size_t depth = 0;
  return print_text(wire::indent_json(out.close(']').field("TotalSize", meta.size).close('}').take(), depth));
}

int print_snapshot_tables(const api::consul::ArchiveMeta& meta, const std::vector<RecordStats>& stats) {
  print_columns({{" ID", meta.id},
                 {" Size", std::to_string(meta.size)},
                 {" Index", std::to_string(meta.index)},
                 {" Term", std::to_string(meta.term)},
                 {" Version", std::to_string(meta.version)}},
                6);
  print_line("");
  const wire::Texts rule = {" ----", "----", "----"};
  std::vector<wire::Texts> rows = {{" Type", "Count", "Size"}, rule};
  rows.reserve(stats.size() + 4);
  for (const RecordStats& type : stats) {
    rows.push_back({' ' + type.name, std::to_string(type.count), short_size(type.bytes)});
  }
  rows.push_back(rule);
  rows.push_back({" Total", "", short_size(meta.size)});
  return print_columns(rows, 6);
}

}  // namespace

Result<int> consul_snapshot_save(const ConsulClient& client, const GoFlags& flags) {
  const std::string path = TRY(snapshot_path(flags));
  ConsulClient patient = client;
  patient.timeout = kSnapshotTimeout;
  const ConsulAnswer answer = TRY(in_context("Error saving snapshot", patient.call("GET", ConsulUrl("snapshot"))));
  ArchiveReader reader(answer.body, ArchiveReader::Depth::Checksums);
  TRY(verify_archive(reader));
  TRY(in_context("Error writing snapshot file: " + path, write_archive(path, answer.body)));
  return print_line(fmt::format("Saved and verified snapshot to index {}", reader.meta().index));
}

Result<int> consul_snapshot_restore(const ConsulClient& client, const GoFlags& flags) {
  const std::string archive = TRY(read_snapshot(flags));
  ConsulClient patient = client;
  patient.timeout = kSnapshotTimeout;
  Result<ConsulAnswer> answer = patient.call("PUT", ConsulUrl("snapshot"), archive);
  if (!answer && answer.error().code == Code::Unknown) answer.error().message += "; repeat the restore";
  TRY(in_context("Error restoring snapshot", std::move(answer)));
  return print_line("Restored snapshot");
}

Result<int> consul_snapshot_inspect(const ConsulClient& /*client*/, const GoFlags& flags) {
  const std::string format = flags.text("format", "pretty");
  if (format != "pretty" && format != "json") return fail(Code::Invalid, "Unknown format: " + format);
  ArchiveReader reader(TRY(read_snapshot(flags)));
  TRY(verify_archive(reader));
  const std::vector<RecordStats> stats = stats_of_records(reader.records());
  return format == "json" ? print_snapshot_json(reader.meta(), stats) : print_snapshot_tables(reader.meta(), stats);
}

}  // namespace witan::cli
