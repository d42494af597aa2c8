#include "core/node/founding/candidacy.h"

#include <utility>

#include <fmt/format.h>

#include "core/node/bootstrap.h"
#include "foundation/env/replace_file.h"
#include "foundation/wire/json.h"

namespace witan::node::founding {
namespace {

constexpr size_t kLargestCandidacy = 128 << 10;

std::string candidacy_path(const std::string& directory) { return directory + "/founding"; }

Result<Candidacy> read_candidacy(env::Disk& disk, const std::string& path) {
  const auto file = TRY(disk.open(path, env::OpenMode::Read));
  std::string text(kLargestCandidacy, '\0');
  text.resize(TRY(file->read_at(0, text)));
  const wire::JsonDocument document(text);
  const wire::Json root = document.root();
  Candidacy stored{{root["address"].text(), root["name"].text(), root["directory"].text()}, root["promised"].texts()};
  stored.token = root["token"].text();
  for (const wire::Json& one : root["founders"].items()) {
    stored.founders.push_back({one["address"].text(), one["name"].text(), one["directory"].text()});
  }
  if (document.check() && !stored.self.directory_uuid.empty()) return stored;
  return fail(Code::Corrupt, fmt::format("{} is damaged; delete the file", path));
}

}  // namespace

Result<Candidacy> open_candidacy(env::Disk& disk, const std::string& directory, Founder self, Rng& rng) {
  Result<Candidacy> stored = read_candidacy(disk, candidacy_path(directory));
  if (!stored && stored.error().code != Code::NotFound) return stored;
  if (stored && stored->self.address == self.address && stored->self.name == self.name) return stored;
  self.directory_uuid = node::make_uuid(rng);
  Candidacy fresh{.self = std::move(self)};
  TRY(store_candidacy(disk, directory, fresh));
  return fresh;
}

bool has_candidacy(env::Disk& disk, const std::string& directory) {
  return disk.open(candidacy_path(directory), env::OpenMode::Read).has_value();
}

Result<> store_candidacy(env::Disk& disk, const std::string& directory, const Candidacy& candidacy) {
  wire::JsonWriter out;
  out.open('{').field("address", candidacy.self.address).field("name", candidacy.self.name);
  out.field("directory", candidacy.self.directory_uuid).field("promised", candidacy.promised);
  out.field("token", candidacy.token).key("founders").open('[');
  for (const Founder& one : candidacy.founders) {
    out.open('{')
        .field("address", one.address)
        .field("name", one.name)
        .field("directory", one.directory_uuid)
        .close('}');
  }
  return env::replace_file(disk, directory, candidacy_path(directory), out.close(']').close('}').take());
}

Result<> erase_candidacy(env::Disk& disk, const std::string& directory) {
  const Result<> removed = disk.remove(candidacy_path(directory));
  if (!removed && removed.error().code != Code::NotFound) return removed.error();
  return disk.sync_directory(directory);
}

}  // namespace witan::node::founding
