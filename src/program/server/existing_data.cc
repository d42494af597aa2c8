#include "program/server/existing_data.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/shell_word.h"
#include "foundation/env/replace_file.h"
#include "program/migrate/zookeeper/export.h"
#include "program/migrate/zookeeper/files.h"

namespace witan::server {
namespace {

std::vector<std::string> names_in(env::Disk& disk, const std::string& directory) {
  return disk.list(directory).value_or(std::vector<std::string>());
}

bool has_entry(env::Disk& disk, const std::string& directory, std::string_view name) {
  return std::ranges::count(names_in(disk, directory), name) > 0;
}

// An unreadable folder counts as data, because the other service usually runs as another user.
bool has_used_folder(env::Disk& disk, const std::string& directory, const std::string& name) {
  const auto names = disk.list(directory + '/' + name);
  return names ? !names->empty() : has_entry(disk, directory, name);
}

bool has_zookeeper_data(env::Disk& disk, const std::string& directory) {
  const auto files = migrate::zookeeper::list_files(disk, directory);
  return files ? !files->snapshots.empty() || !files->logs.empty() : has_entry(disk, directory, "version-2");
}

// The flags with which an import creates the member that `config` starts. Flags with a default value are left out.
std::string flags_of_member(const config::Config& config) {
  const config::Config usual;
  std::string flags;
  if (config.name != usual.name || config.initial_cluster.size() > 1) flags += " --name " + shell_word(config.name);
  if (config.peer_advertise && config.peer_advertise != usual.peer_listen)
    flags += " --peer-advertise " + shell_word(config.peer_advertise->text());
  if (config.initial_cluster_token) flags += " --initial-cluster-token " + shell_word(*config.initial_cluster_token);
  return flags;
}

std::string advice_for_etcd_data(const config::Config& config) {
  const std::string save = "save a snapshot of the running etcd with `witan backup FILE --endpoints ADDRESS`";
  if (!config.cluster.path.empty()) return save + ", and start all founders with --data-dir NEW --restore-from FILE";
  std::string flags = flags_of_member(config);
  const bool has_others = config.initial_cluster.size() > 1;
  if (has_others) {
    std::string members;
    for (const config::NamedAddress& member : config.initial_cluster)
      members += fmt::format("{}{}={}", members.empty() ? "" : ",", member.name, member.address.text());
    flags += " --initial-cluster " + shell_word(members);
  }
  return fmt::format("{}, run `witan import etcd FILE --data-dir NEW{}`, and start Witan in NEW{}", save, flags,
                     has_others ? ". All members need the same FILE" : "");
}

// `directory` has files of ZooKeeper. A zoo.cfg puts dataDir and then dataLogDir into `replaced_dirs`.
std::string advice_for_zookeeper_data(const config::Config& config, const std::string& directory) {
  if (!config.cluster.path.empty())
    return "start all founders with --data-dir NEW, and with a copy of the last leader's dataDir in --restore-from";
  const std::vector<std::string>& named = config.replaced_dirs;
  const bool has_log_dir = named.size() == 2 && std::ranges::count(named, directory) > 0;
  const std::string source =
      has_log_dir ? shell_word(named.front()) + " --data-log-dir " + shell_word(named.back()) : shell_word(directory);
  const std::string target = directory == config.data_dir ? "NEW" : shell_word(config.data_dir);
  return fmt::format("run `witan import zookeeper {0} --data-dir {1}{2}` and start Witan with its data in {1}{3}",
                     source, target, flags_of_member(config),
                     config.initial_cluster.size() > 1 ? ". Do so only on the last leader, start it without the other "
                                                         "servers in its settings, and add them with `witan member add`"
                                                       : "");
}

Result<> check_other_data(env::Disk& disk, const std::string& directory, const config::Config& config) {
  const auto refuse = [&](std::string_view owner, std::string_view advice) {
    return fail(Code::Exists,
                fmt::format("{} has data of {}, but an empty store would be served: {}", directory, owner, advice));
  };
  const bool is_own = directory == config.data_dir;
  // `witan serve` uses the named directory, and the other commands use its folder "witan".
  if (const std::string other = is_own ? directory + "/witan" : directory; has_entry(disk, other, "identity")) {
    return refuse("Witan", fmt::format("name {} in --data-dir or WITAN_DATA_DIR", other));
  }
  if (has_used_folder(disk, directory, "member") || has_entry(disk, directory + "/snap", "db")) {
    return refuse("etcd", advice_for_etcd_data(config) + "; or use another directory");
  }
  if (has_used_folder(disk, directory, "raft") || has_entry(disk, directory, "raft.db")) {
    return refuse("Consul",
                  "start Witan in another directory, and copy the running Consul with `witan import consul ADDRESS`");
  }
  if (!has_zookeeper_data(disk, directory)) return {};
  return refuse("ZooKeeper", advice_for_zookeeper_data(config, directory) + "; or use another directory");
}

// A new member deletes all files of `folder`, as the remains of an interrupted start. Its own files are temporary or
// begin with 16 hexadecimal digits.
Result<> check_only_leftovers(env::Disk& disk, const std::string& folder) {
  for (const std::string& name : names_in(disk, folder)) {
    if (name.find_first_not_of("0123456789abcdef") == 16 || name.ends_with(".tmp") || name == "spare") continue;
    return fail(
        Code::Exists,
        fmt::format("{0}/{1} is not a file of Witan, and a new member would empty {0}: use another data directory",
                    folder, name));
  }
  return {};
}

// Empty if the files of ZooKeeper in `directory` come from no export.
std::string export_mark_in(env::Disk& disk, const std::string& directory) {
  for (const std::string& folder : {directory + "/version-2", directory}) {
    for (const std::string& name : names_in(disk, folder)) {
      if (name.starts_with(migrate::zookeeper::kExportMark)) return name;
    }
  }
  return {};
}

// ZooKeeper may have acknowledged writes since the export.
Result<> check_not_exported(const config::Config& config, env::Disk& disk) {
  for (const std::string& directory : config.replaced_dirs) {
    const std::string mark = export_mark_in(disk, directory);
    if (mark.empty() || has_entry(disk, config.data_dir, mark)) continue;
    return fail(Code::Exists,
                fmt::format("the data has gone back to ZooKeeper in {0}, so {1} may be outdated: move {1} away and "
                            "import again; or, if ZooKeeper has not run, move {0}/version-2 away",
                            directory, config.data_dir));
  }
  return {};
}

}  // namespace

Result<> supersede_export(env::Disk& disk, const std::string& zookeeper_dir, const std::string& data_dir) {
  const std::string mark = export_mark_in(disk, zookeeper_dir);
  return mark.empty() ? Result<>() : env::replace_file(disk, data_dir, data_dir + '/' + mark, "");
}

Result<> check_existing_data(const config::Config& config, env::Disk& disk) {
  if (has_entry(disk, config.data_dir, "identity")) return check_not_exported(config, disk);
  // A joining member gets the data of its cluster.
  if (!config.join_existing) {
    TRY(check_other_data(disk, config.data_dir, config));
    for (const std::string& directory : config.replaced_dirs) TRY(check_other_data(disk, directory, config));
  }
  TRY(check_only_leftovers(disk, config.data_dir + "/log"));
  return check_only_leftovers(disk, config.data_dir + "/snapshots");
}

}  // namespace witan::server
