// The storage of shards.cc: the counters of one partition, in memory and in a file. A real service has its database
// here. An error of the disk ends the process, because the contents of the file are then unknown.
#pragma once

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <compare>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <optional>
#include <random>
#include <sstream>
#include <string>
#include <utility>

// ---- Files --------------------------------------------------------------------------------------

[[noreturn]] inline void exit_with_disk_error(const std::filesystem::path& path) {
  std::perror(path.c_str());
  std::_Exit(1);
}

inline void check_disk(bool succeeded, const std::filesystem::path& path) {
  if (!succeeded) exit_with_disk_error(path);
}

inline std::string read_file(const std::filesystem::path& path) {
  std::ifstream file(path);
  check_disk(file.is_open(), path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// `mode` is that of fopen().
inline void write_and_sync(const std::filesystem::path& path, const char* mode, const std::string& text) {
  std::FILE* file = std::fopen(path.c_str(), mode);
  if (file == nullptr) exit_with_disk_error(path);
  check_disk(std::fwrite(text.data(), 1, text.size(), file) == text.size(), path);
  check_disk(std::fflush(file) == 0, path);
  check_disk(::fdatasync(::fileno(file)) == 0, path);
  check_disk(std::fclose(file) == 0, path);
}

inline void sync_directory(const std::filesystem::path& path) {
  const int directory = ::open(path.c_str(), O_RDONLY);
  if (directory < 0) exit_with_disk_error(path);
  check_disk(::fsync(directory) == 0, path);
  ::close(directory);
}

// After a crash, the file has either its old text or the whole new text.
inline void replace_file(const std::filesystem::path& path, const std::string& text) {
  const std::filesystem::path next = path.string() + ".next";
  write_and_sync(next, "w", text);
  check_disk(std::rename(next.c_str(), path.c_str()) == 0, path);
  sync_directory(path.parent_path());
}

// ---- Counters -----------------------------------------------------------------------------------

// Orders all writes of a partition. Two replicas with the same version have the same counts.
struct Version {
  int64_t token = 0;     // the fencing token of the primary that made the write
  int64_t sequence = 0;  // 1 at the promotion of that primary, and one more with each write; 0: there is no data

  friend auto operator<=>(const Version&, const Version&) = default;
};

// All counters of a partition, or only the counter that one write has changed.
struct Counters {
  Version version{};
  std::map<std::string, int64_t> counts{};  // a name has no white space

  // One line, for files and messages: "TOKEN SEQUENCE NAME COUNT NAME COUNT ...".
  std::string line() const {
    std::ostringstream out;
    out << version.token << ' ' << version.sequence;
    for (const auto& [name, count] : counts) out << ' ' << name << ' ' << count;
    return out.str() + '\n';
  }

  static std::optional<Counters> parse(const std::string& line) {
    std::istringstream in(line);
    Counters counters;
    in >> counters.version.token >> counters.version.sequence;
    if (in.fail()) return {};
    for (std::string name; in >> name;) {
      in >> counters.counts[name];
      if (in.fail()) return {};
    }
    return counters;
  }
};

// The first line of the file has all counters, and each further line has one write. A change is on the disk when its
// function returns.
class CounterFile {
 public:
  explicit CounterFile(std::filesystem::path path) : path_(std::move(path)) {
    // A crash can leave a part of the last line. That write was never confirmed, so the part is cut off.
    std::string text = read_file(path_);
    while (!text.empty() && text.back() != '\n') text.pop_back();
    if (text.empty()) exit_as_damaged();
    check_disk(::truncate(path_.c_str(), static_cast<off_t>(text.size())) == 0, path_);

    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
      const std::optional<Counters> write = Counters::parse(line);
      if (!write) exit_as_damaged();
      apply(*write);
    }
  }

  const Counters& all() const { return all_; }

  void append(const Counters& write) {
    write_and_sync(path_, "a", write.line());
    apply(write);
    if (lines_ > kMaxLines) replace(all_);
  }

  void replace(Counters all) {
    replace_file(path_, all.line());
    all_ = std::move(all);
    lines_ = 1;
  }

 private:
  static constexpr int kMaxLines = 100;  // a longer file is rewritten, so that its size stays bounded

  // Applies one line of the file to the counters in memory.
  void apply(const Counters& write) {
    all_.version = write.version;
    for (const auto& [name, count] : write.counts) all_.counts[name] = count;
    ++lines_;
  }

  // A holder must not continue with a part of its data.
  [[noreturn]] void exit_as_damaged() const {
    std::fprintf(stderr, "%s is damaged; start with an empty directory to copy the data again\n", path_.c_str());
    std::_Exit(1);
  }

  std::filesystem::path path_;
  Counters all_;
  int lines_ = 0;
};

// ---- The directory ------------------------------------------------------------------------------

inline std::filesystem::path partition_path(const std::filesystem::path& directory, int partition) {
  return directory / ("partition-" + std::to_string(partition));
}

// Creates the directory and its files at the first start, and locks the directory until the process ends. Returns the
// identity of the storage: a random text, which is lost together with the data.
inline std::string open_storage(const std::filesystem::path& directory, int partitions) {
  std::error_code reported_by_open;
  std::filesystem::create_directories(directory, reported_by_open);
  const int lock = ::open(directory.c_str(), O_RDONLY);
  if (lock < 0) exit_with_disk_error(directory);
  check_disk(::flock(lock, LOCK_EX | LOCK_NB) == 0, "another process has locked " + directory.string());

  const std::filesystem::path identity = directory / "identity";
  if (std::filesystem::exists(identity)) return read_file(identity);

  // The identity is written last, so that a missing file of a partition is an error, and never looks like no data.
  for (int partition = 0; partition < partitions; ++partition) {
    const std::filesystem::path path = partition_path(directory, partition);
    if (!std::filesystem::exists(path)) replace_file(path, Counters{}.line());
  }
  sync_directory(directory / "..");
  std::random_device random;
  replace_file(identity, std::to_string(random()) + "-" + std::to_string(random()));
  return read_file(identity);
}
