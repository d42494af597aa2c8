// Checks and conversions of paths and texts from ZooKeeper clients.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace witan::api::zookeeper {

// Whether a znode can have this path. The path must be absolute, without empty, "." or ".." components, without a slash
// at the end (except "/" itself), without the characters that ZooKeeper rejects, and within the limits of
// core/store/path.h. Invalid UTF-8 is rejected, too: ZooKeeper decodes it as U+FFFD, which it rejects in a path.
bool is_legal_path(std::string_view path);

// Returns the text before the last slash: "/a/b/" -> "/a/b". Create and delete look up the parent before they check the
// path itself. The result is "/" for a child of the root and for the root itself, because ZooKeeper has a znode above
// the root. Nullopt (BADARGUMENTS): the path has no slash, or contains a NUL.
std::optional<std::string_view> parent_path(std::string_view path);

// Appends the counter of the parent to `path`, in ten digits. After an overflow the counter is printed as -2147483648.
std::string sequential_path(std::string_view path, int32_t counter);

// Decodes `bytes` as Java decodes UTF-8: each longest prefix of a possible character becomes one U+FFFD. Used for texts
// that the server stores or sends back (ACL ids, the path of sync).
std::string java_text(std::string_view bytes);

// Encodes `text` as a Java server does: a character above U+FFFF is written as two surrogates of three bytes each, not
// as four bytes of UTF-8.
std::string jute_text(std::string_view text);

// Root: converts paths between clients and store. The clients' "/" can be any znode of the store (--zookeeper-root).
class Root {
 public:
  // Requires a legal path.
  explicit Root(std::string path) : path_(std::move(path)), whole_(path_ == "/") {}

  // Returns the store's path for a client's `path`; `scratch` holds the result if the two differ. /zookeeper and the
  // paths below it are the same in both. A path that is not absolute becomes the empty string, which is the path of no
  // znode.
  std::string_view to_store(std::string_view path, std::string& scratch) const;
  // Returns the client's path for the store's `path`, as a part of `path`. Nullopt: the clients have no path for the
  // znode.
  std::optional<std::string_view> to_client(std::string_view path) const;

 private:
  std::string path_;
  bool whole_;
};

}  // namespace witan::api::zookeeper
