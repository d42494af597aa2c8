// The reader of Consul's snapshots. The first byte selects the layer that the rest replaces: the file, the tar archive,
// or the records, whose checksums are then correct. The writer must reproduce the records of each accepted archive.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/consul/operators/archive.h"
#include "foundation/base/check.h"

namespace {

using namespace witan;  // NOLINT(google-build-using-namespace): a program of one file
using api::consul::ArchiveReader;
using api::consul::ArchiveRecord;

std::string tar_entry(std::string name, const std::string& content) {
  name.resize(124);
  name += fmt::format("{:011o}", content.size());
  name.resize(512);
  return name + content + std::string((512 - content.size() % 512) % 512, '\0');
}

std::string sum_of(const std::string& content, std::string_view name) {
  Sha256 sum;
  sum.update(content);
  return fmt::format("{:02x}  {}\n", fmt::join(sum.finish(), ""), name);
}

std::string tar_with(const std::string& records) {
  const std::string state = "witan-consul-snapshot 1\n" + records;
  const std::string meta = fmt::format(R"({{"Size":{}}})", state.size());
  return tar_entry("meta.json", meta) + tar_entry("state.bin", state) +
         tar_entry("SHA256SUMS", sum_of(meta, "meta.json") + sum_of(state, "state.bin"));
}

bool accepts(ArchiveReader& reader) {
  for (;;) {
    if (const Result<bool> done = reader.step(); !done || *done) return done.has_value();
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  std::string bytes(data + 1, data + size);
  if (data[0] % 3 == 2) bytes = tar_with(bytes);
  if (data[0] % 3 != 0) bytes = wire::Gzip().compress(bytes, true);
  ArchiveReader reader(bytes);
  if (!accepts(reader)) return 0;
  api::consul::ArchiveWriter writer;
  for (const ArchiveRecord& record : reader.records()) CHECK(writer.add(record).has_value(), "a record is refused");
  std::string archive;
  for (size_t left = writer.start(1, 1, {}); left > 0; --left) archive += *writer.next();
  ArchiveReader again(archive);
  const auto equal = [](const ArchiveRecord& a, const ArchiveRecord& b) {
    return a.order() == b.order() && a.value == b.value && a.attributes == b.attributes;
  };
  CHECK(accepts(again) && std::ranges::equal(reader.records(), again.records(), equal), "the records have changed");
  return 0;
}
