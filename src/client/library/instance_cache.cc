#include "client/library/instance_cache.h"

#include <sys/stat.h>

#include <mutex>
#include <utility>

#include "client/connection/guarded_service.h"
#include "client/connection/instance_file.h"
#include "foundation/os/input_file.h"

namespace witan::library {

Result<std::optional<client::InstanceSet>> read_instance_file(os::ReplacedFile& file, const std::string& path,
                                                              const std::string& service) {
  file.remove_abandoned_drafts();
  const auto entries = [&]() -> Result<std::vector<client::InstanceEntry>> {
    const std::string bytes = TRY(file.read(client::kMaxInstanceFileMiB));
    const std::string text = TRY(os::normalize_text(bytes));
    return client::decode_instance_file(service, text);
  }();
  if (entries) return std::optional(client::cached_instances(*entries));
  if (entries.error().code == Code::NotFound) return std::optional<client::InstanceSet>();
  return fail(entries.error().code, fmt::format("the file {} was not used: {}", path, entries.error().message));
}

struct InstanceCache::State {
  // The path becomes absolute, because the program may change its directory later.
  State(const std::string& given_path, std::string name)
      : path(os::absolute_path(given_path)), service(std::move(name)), file(path, S_IRUSR | S_IWUSR) {}

  Result<> store(const client::InstanceSet& instances) {
    const std::string text = TRY(client::encode_instance_file(service, instances));
    if (file.read(client::kMaxInstanceFileMiB) != Result<std::string>(text)) TRY(file.replace(text));
    return {};
  }

  const std::string path;
  const std::string service;
  os::ReplacedFile file;
  std::mutex mutex;  // guards the fields below
  std::optional<client::InstanceSet> due;
  bool is_writing = false;
  std::string problem;
};

InstanceCache::InstanceCache(const std::string& path, const std::string& service)
    : state_(std::make_shared<State>(path, service)) {}

std::optional<client::InstanceSet> InstanceCache::read() const {
  auto instances = read_instance_file(state_->file, state_->path, state_->service);
  if (instances) return *std::move(instances);
  const std::lock_guard lock(state_->mutex);
  state_->problem = instances.error().message;
  return {};
}

void InstanceCache::write(client::InstanceSet instances) const {
  {
    const std::lock_guard lock(state_->mutex);
    state_->due = std::move(instances);
  }
  retry();
}

void InstanceCache::retry() const {
  const std::lock_guard lock(state_->mutex);
  if (state_->is_writing || !state_->due) return;
  const Result<> started = threads_.start([state = state_] { write_due(*state); });
  state_->is_writing = started.has_value();
  if (!started) state_->problem = started.error().message;
}

void InstanceCache::write_due(State& state) {
  std::unique_lock lock(state.mutex);
  while (state.due) {
    const client::InstanceSet instances = *std::exchange(state.due, std::nullopt);
    lock.unlock();
    const Result<> stored = state.store(instances);
    lock.lock();
    state.problem = stored ? "" : stored.error().message;
    if (stored) continue;
    if (!state.due) state.due = instances;
    break;
  }
  state.is_writing = false;
}

std::string InstanceCache::problem() const {
  const std::lock_guard lock(state_->mutex);
  return state_->problem;
}

}  // namespace witan::library
