// Paths of the ZooKeeper view: which keys are znodes (core T1), and the parent of a path.
#pragma once

#include <string_view>

namespace witan::store {

// Limits for keys that are znodes. A longer or deeper key is an ordinary key without a znode, so that one hostile key
// cannot create thousands of implied parents. Real trees have about a dozen levels.
inline constexpr size_t kMaxPathBytes = 4096;
inline constexpr size_t kMaxPathDepth = 64;

// True for an absolute path in valid UTF-8 within the limits above: without an empty, "." or ".." component, without a
// slash at the end (except "/" itself) and without the characters that ZooKeeper's PathUtils refuses.
bool is_path(std::string_view key);
// "/zookeeper" and the znodes below it are in a separate table and are never keys (core T5).
inline constexpr std::string_view kHiddenRoot = "/zookeeper";
inline constexpr std::string_view kQuotaZnode = "/zookeeper/quota";
inline constexpr std::string_view kConfigZnode = "/zookeeper/config";
inline bool is_hidden(std::string_view path) {
  return path.starts_with(kHiddenRoot) && (path.size() == kHiddenRoot.size() || path[kHiddenRoot.size()] == '/');
}
// Whether a key of this name is a znode of the view.
inline bool is_znode(std::string_view key) { return !key.empty() && key[0] == '/' && !is_hidden(key) && is_path(key); }
// "/a/b" -> "/a" -> "/". Requires is_path(path) and path != "/".
std::string_view parent_of(std::string_view path);

}  // namespace witan::store
