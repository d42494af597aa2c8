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
#include "program/buckets/answers.h"
#include "program/buckets/claim.h"
#include "program/buckets/object_file.h"
#include "program/buckets/store_checks.h"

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

  // The archiver takes the error Io for a full archive, and deletes old backups. A full TMPDIR must not cause that.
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
  RenewedClaim(Claim& claim, std::function<void(const std::string&)> report)
      : claim_(claim), report_(std::move(report)), thread_([this](const std::stop_token& stop) { run(stop); }) {}

 private:
  void run(const std::stop_token& stop) {
    sigset_t all;  // signals are for the thread of the command
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any stopped;
    for (bool was_refused = false; !stop.stop_requested();) {
      const Result<> renewed = claim_.renew();
      // The next upload reports an outage or the loss of the claim.
      const bool is_refused =
          !renewed && renewed.error().code != Code::Unavailable && renewed.error().code != Code::Exists;
      if (is_refused && !was_refused)
        report_("warning: the lock cannot be renewed, so the archiver could not start again: " +
                renewed.error().message);
      was_refused = is_refused;
      stopped.wait_for(lock, stop, Claim::kRenewEvery, [] { return false; });
    }
    claim_.release();
  }

  Claim& claim_;
  const std::function<void(const std::string&)> report_;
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
  BucketDisk(const Bucket::Options& options, std::unique_ptr<Transport> transport, const Settings::Variables& variables,
             bool endpoint_names_bucket)
      : transport_(std::move(transport)), credentials_(variables, *transport_),
        bucket_(options, *transport_, credentials_),
        temporary_folder_(variables("TMPDIR").empty() ? "/tmp" : variables("TMPDIR")), report_(options.report),
        endpoint_names_bucket_(endpoint_names_bucket) {
    bucket_.wait_for_outages(true);
  }

  Result<std::unique_ptr<env::File>> open(const std::string& path, env::OpenMode mode) override {
    if (mode == env::OpenMode::Create && endpoint_names_bucket_ && !claim_) TRY(make_directory(path));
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
    // The store rejects the repetition of a last request whose answer was lost, so the object decides.
    const Result<> uploaded = bucket_.upload(key, *part);
    if (!uploaded && uploaded.error().code != Code::Unknown) return uploaded.error();
    if (const Result<> read = read_back(bucket_, key, *part); !read) {
      if (!uploaded) return fail(Code::Refused, uploaded.error().message);
      const Error& error = read.error();
      if (claim_ || !is_denial(error)) return fail(error.code, "the upload cannot be read back: " + error.message);
      report_("warning: the upload is not verified, which needs the permission s3:GetObject: " + error.message);
    }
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
    const Result<Response> page = bucket_.call({.method = "GET",
                                                .query = {{"list-type", "2"}, {"max-keys", "1"}, {"prefix", folder}},
                                                .result = "/ListBucketResult"});
    if (page) return {};
    if (!endpoint_names_bucket_ || page.error().code != Code::NotFound) return page.error();
    // The store has taken the second name of the bucket for a key, and would store each upload below that name.
    return fail(Code::Refused, "the endpoint contains the bucket: remove the bucket's name from AWS_ENDPOINT_URL");
  }
  Result<> sync_directory(const std::string& /*path*/) override { return {}; }

  Result<std::unique_ptr<env::DirectoryLock>> lock(const std::string& directory) override {
    CHECK(!claim_, "a bucket has one lock");
    const std::string folder = TRY(folder_of(directory));
    bucket_.wait_for_outages(false);  // an archiver reports an outage, and repeats its whole step
    claim_.emplace(bucket_, folder + "lock", fmt::format("{:016x} on {}", os::random_seed(), os::describe_host().name));
    TRY(claim_->take([this](const std::string& holder) {
      report_(fmt::format("waiting up to {} s to see whether the archiver {} still runs",
                          Claim::kAbandonedAfter / seconds(1), holder));
    }));
    if (const Result<> proven = prove_store(bucket_, *claim_, report_); !proven) {
      claim_->release();
      return proven.error();
    }
    auto renewed = std::make_unique<RenewedClaim>(*claim_, report_);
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
  const bool endpoint_names_bucket_;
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
  options.report = std::move(report);
  return std::make_unique<BucketDisk>(options, std::move(transport), variables, settings.endpoint_names(bucket));
}

}  // namespace witan::buckets
