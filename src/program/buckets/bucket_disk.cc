#include "program/buckets/bucket_disk.h"

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <signal.h>

#include "foundation/base/check.h"
#include "foundation/os/disk.h"
#include "foundation/os/machine.h"
#include "program/buckets/claim.h"
#include "program/buckets/object_file.h"

namespace witan::buckets {
namespace {

// One of several handles of a temporary file without a name.
class SharedFile final : public env::File {
 public:
  explicit SharedFile(std::shared_ptr<env::File> file) : file_(std::move(file)) {}
  Result<size_t> read_at(uint64_t offset, std::span<char> out) override { return file_->read_at(offset, out); }
  Result<> write_at(uint64_t offset, std::span<const std::string_view> pieces) override {
    return local(file_->write_at(offset, pieces));
  }
  Result<> sync() override { return {}; }  // only the upload makes the file durable
  Result<> allocate(uint64_t size) override { return local(file_->allocate(size)); }
  Result<> truncate(uint64_t size) override { return file_->truncate(size); }
  Result<uint64_t> size() override { return file_->size(); }

  // The error Io would make the retention free space in the bucket.
  template <class T>
  static Result<T> local(Result<T> result) {
    if (result) return result;
    return fail(Code::Refused, result.error().message + "; TMPDIR names the folder for files before their upload");
  }

 private:
  const std::shared_ptr<env::File> file_;
};

// Renews on a thread of its own, because a full backup or a long --interval keeps the other threads away for minutes.
class RenewedClaim final : public env::DirectoryLock {
 public:
  explicit RenewedClaim(Claim& claim) : claim_(claim), thread_([this](const std::stop_token& stop) { run(stop); }) {}

 private:
  void run(const std::stop_token& stop) {
    sigset_t all;  // signals are for the thread of the command
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any stopped;
    while (!stop.stop_requested()) {
      (void)claim_.renew();  // Claim::confirm() reports a loss
      stopped.wait_for(lock, stop, Claim::kRenewEvery, [] { return false; });
    }
    claim_.release();
  }

  Claim& claim_;
  std::jthread thread_;
};

Result<std::string> key_of(const std::string& url) {
  std::string key = TRY(parse_location(url)).key;
  if (key.empty() || url.ends_with('/'))
    return fail(Code::Invalid, url + " is no archive, and lacks the name of a file");
  return key;
}

Result<std::string> folder_of(const std::string& url) {
  const std::string key = TRY(parse_location(url)).key;
  return key.empty() ? key : key + '/';
}

class BucketDisk final : public env::Disk {
 public:
  BucketDisk(Bucket::Options options, std::unique_ptr<Transport> transport, const Settings::Variables& variables,
             std::function<void(const std::string&)> report)
      : transport_(std::move(transport)), credentials_(variables, *transport_),
        bucket_(std::move(options), *transport_, credentials_),
        temporary_folder_(variables("TMPDIR").empty() ? "/tmp" : variables("TMPDIR")), report_(std::move(report)) {}

  Result<std::unique_ptr<env::File>> open(const std::string& path, env::OpenMode mode) override {
    if (mode == env::OpenMode::Create) TRY(create_part(path));
    if (!is_part(path)) return open_object(bucket_, TRY(key_of(path)));
    const std::scoped_lock lock(mutex_);
    if (!parts_.contains(path)) return fail(Code::NotFound, path + " does not exist");
    return std::make_unique<SharedFile>(parts_.at(path));
  }

  Result<std::vector<std::string>> list(const std::string& directory) override {
    const std::string folder = TRY(folder_of(directory));
    std::vector<std::string> names = TRY(bucket_.list(folder));
    // The folder of an archiver exists even if all its objects were deleted, so that a new full backup follows.
    if (names.empty() && !claim_) return fail(Code::NotFound, directory + " has no files");
    return names;
  }

  Result<> rename(const std::string& from, const std::string& to) override {
    CHECK(is_part(from), "an object cannot be renamed");
    const std::string key = TRY(key_of(to));
    const auto part = TRY(open(from, env::OpenMode::Read));
    if (claim_) TRY(claim_->confirm());
    TRY(bucket_.upload(key, *part));
    return remove(from);
  }

  Result<> remove(const std::string& path) override {
    if (is_part(path)) {
      const std::scoped_lock lock(mutex_);
      parts_.erase(path);
      return {};
    }
    const std::string key = TRY(key_of(path));
    if (claim_) TRY(claim_->confirm());
    TRY(bucket_.call({"DELETE", key}));
    return {};
  }

  // Some stores create a bucket at its first write, so a misspelt bucket must fail here.
  Result<> make_directory(const std::string& path) override {
    const std::string folder = TRY(folder_of(path));
    TRY(bucket_.call({.method = "GET",
                      .query = {{"list-type", "2"}, {"max-keys", "1"}, {"prefix", folder}},
                      .result = "/ListBucketResult"}));
    return {};
  }
  Result<> sync_directory(const std::string& /*path*/) override { return {}; }

  Result<std::unique_ptr<env::DirectoryLock>> lock(const std::string& directory) override {
    CHECK(!claim_, "a bucket has one lock");
    const std::string folder = TRY(folder_of(directory));
    claim_.emplace(bucket_, folder + "lock", fmt::format("{:016x} on {}", os::random_seed(), os::describe_host().name));
    TRY(claim_->take([this](const std::string& holder) {
      report_(fmt::format("waiting up to {} s to see whether the archiver {} still runs",
                          Claim::kAbandonedAfter / seconds(1), holder));
    }));
    auto renewed = std::make_unique<RenewedClaim>(*claim_);
    Result<> aborted = bucket_.abort_uploads(folder, ".full");
    if (aborted) aborted = bucket_.abort_uploads(folder, ".entries");
    if (!aborted) report_("unfinished uploads stay in the bucket: " + aborted.error().message);
    return renewed;
  }

 private:
  static bool is_part(std::string_view path) { return path.ends_with(".part"); }

  Result<> create_part(const std::string& path) {
    CHECK(is_part(path), "an object cannot be written in place");
    os::Disk disk;
    const std::string name = fmt::format("{}/witan-{:016x}", temporary_folder_, os::random_seed());
    std::unique_ptr<env::File> file = TRY(SharedFile::local(disk.open(name, env::OpenMode::Create)));
    TRY(disk.remove(name));
    const std::scoped_lock lock(mutex_);
    parts_[path] = std::move(file);
    return {};
  }

  const std::unique_ptr<Transport> transport_;
  CredentialSource credentials_;
  Bucket bucket_;
  const std::string temporary_folder_;
  const std::function<void(const std::string&)> report_;
  std::optional<Claim> claim_;  // set before further threads use the disk
  std::mutex mutex_;            // for parts_
  std::map<std::string, std::shared_ptr<env::File>> parts_;
};

}  // namespace

Result<std::unique_ptr<env::Disk>> open_bucket_disk(const std::string& url, const Settings::Variables& variables,
                                                    std::function<void(const std::string&)> report) {
  const std::string bucket = TRY(parse_location(url)).bucket;
  const Settings settings = TRY(Settings::read(variables));
  std::unique_ptr<Transport> transport = TRY(make_curl_transport(settings.get("ca_bundle")));
  Bucket::Options options{bucket, settings.url_of_bucket(bucket), settings.region(), os::random_seed()};
  return std::make_unique<BucketDisk>(std::move(options), std::move(transport), variables, std::move(report));
}

}  // namespace witan::buckets
