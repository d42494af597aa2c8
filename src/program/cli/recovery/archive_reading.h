// The parts that the commands which read an archive share.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>
#include "foundation/wire/json.h"
#include "program/archive/replay.h"
#include "services/undo/messages.h"

namespace witan::cli {

inline constexpr std::string_view kKeyFileHelp = "the keys of an encrypted archive, made by witan key";
inline constexpr std::string_view kHistoryFlagHelp = "the cluster to read, if the archive has several";

// `key_file` may be empty. Errors: those of os::read_cluster_keys().
Result<archive::Folder> archive_folder(env::Disk& disk, const std::string& path, const std::string& key_file);

using Histories = std::map<uint64_t, archive::Files>;
// Further error: Invalid, for a directory without files of an archive.
Result<Histories> read_histories(const archive::Folder& folder);
// `wanted` is the text of --history. Error: Invalid, if that names no history, or is empty and there are several.
Result<archive::Files> choose_history(const Histories& histories, const std::string& wanted);

// An age counts from the clock of this machine. Without any field, the target is the newest state.
archive::Target target_of(const undo::Moment& moment, const archive::Files& files);

// Adds an object to an open list of `json`, and returns complete lines.
std::string describe_windows(uint64_t history, const std::vector<archive::Window>& windows, wire::JsonWriter& json);

}  // namespace witan::cli
