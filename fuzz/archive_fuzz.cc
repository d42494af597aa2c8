// Restores a damaged or forged archive. The result must be the true state or an error.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"
#include "foundation/env/testing/memory_disk.h"
#include "program/archive/archiver.h"
#include "program/archive/full_backup.h"
#include "program/archive/replay.h"
#include "program/archive/testing/test_cluster.h"

namespace witan::archive {

namespace {

void mutate(std::string& bytes, std::string_view mask) {
  bytes.resize(std::max(bytes.size(), mask.size()));
  for (size_t i = 0; i < mask.size(); ++i) bytes[i] = static_cast<char>(bytes[i] ^ mask[i]);
}

// The header, the length of each block and each block have a checksum.
void repair_checksums(std::string& file) {
  uint32_t checksum = 0;
  size_t length = 44;
  for (size_t at = 0, piece = 0; at + length + 4 <= file.size(); ++piece) {
    checksum = crc32c(std::string_view(file).substr(at, length), checksum);
    set_fixed32(file.data() + at + length, checksum);
    const size_t next = piece % 2 == 0 ? 4 : get_fixed32(file.data() + at);
    at += length + 4;
    length = next;
  }
}

Result<> forge_content(const Folder& folder, const FileName& file, std::string_view mask) {
  const auto writer = TRY(BlockWriter::create(folder, "forged"));
  const auto copy = [&](std::string_view block) {
    std::string bytes(block);
    mutate(bytes, mask);
    return writer->add(bytes);
  };
  const FileEnd end = TRY(read_blocks(folder, file, copy));
  return writer->publish(end);
}

// The bits of the first byte select encryption, the file, and whether the rest changes its bytes, content or name.
void run(std::string_view input) {
  if (input.empty()) return;
  const auto choice = static_cast<uint8_t>(input.front());
  input.remove_prefix(1);
  env::testing::MemoryDisk disk;
  const Folder folder{disk, "a", std::vector<std::string>(choice & 1, "key")};
  TestCluster cluster;
  Archiver archiver(folder, cluster, {.report = [](std::string_view, const std::string&) {}});
  CHECK(archiver.follow() && take_full(folder, cluster, archiver.history()), "the archive was not written");
  for (const char* const key : {"/a", "/b"}) cluster.write(store::Put{.key = key, .value = "v"});
  CHECK(archiver.follow().has_value(), "the entries were not written");

  const FileName file = list_histories(folder).value().begin()->second.at(choice >> 1 & 1);
  const std::string path = folder.path_of(file.text());
  if ((choice & 4) != 0) {
    CHECK(forge_content(folder, file, input).has_value(), "the file was not forged");
  } else if ((choice & 8) != 0) {
    std::string name = file.text();
    mutate(name, input);
    disk.put(folder.path_of(name), disk.bytes(path));
  } else {
    mutate(disk.bytes(path), input);
    repair_checksums(disk.bytes(path));
  }
  Replayer replayer(folder, list_histories(folder).value()[file.history], [](std::string_view, uint64_t, uint64_t) {});
  const auto store = replayer.restore({Target::Kind::Index, std::ssize(cluster.log)});
  CHECK(!store || (*store)->digest() == cluster.log.back().digest, "a damaged archive gave another state");
  (void)replayer.verify();
}

}  // namespace

}  // namespace witan::archive

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::archive::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
