#include "program/cli/recovery/archiver_report.h"

#include <filesystem>
#include <memory>
#include <string>
#include <system_error>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/os/boot_time.h"
#include "foundation/os/machine.h"
#include "foundation/wire/report_keys.h"
#include "foundation/wire/url.h"
#include "program/cli/recovery/backup_place.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

// Far above a usual round, also with a bucket. An archive that is this late is worth a warning, whatever the cause.
constexpr Duration kLongestRound = seconds(60);

// All spellings of one directory must give one folder, or a restart could leave a silent archive behind. Two machines
// may use the same path, so the time of the directory's creation follows. A host name would change with each container.
std::string folder_of_archive(std::string_view place) {
  std::error_code ignored;
  std::string name(place.substr(0, place.find_last_not_of('/') + 1));
  if (!is_bucket_url(place)) {
    name = fmt::format("{} {:x}", std::filesystem::canonical(place, ignored).string(),
                       os::creation_time_ns(std::string(place)));
  }
  return fmt::format("{}{}{}", wire::kArchiverFolders, wire::url_encode(name), wire::kFolderEnd);
}

void explain_missing_reports() {
  print_error("witan: `witan status` cannot report this archiver: run its `witan grant NAME --backup` again");
}

}  // namespace

ArchiverReport::ArchiverReport(const Client& client, std::string_view place)
    : client_(client), round_due_(os::boot_now() + kLongestRound) {
  library::Access::engine(client)->post([this, folder = folder_of_archive(place)](client::Api& api) {
    client::Reporter::Handlers handlers{[this] { return is_failing(); }, [] { explain_missing_reports(); }};
    reporter_ = std::make_unique<client::Reporter>(api, folder, os::describe_host().name, std::move(handlers));
  });
}

void ArchiverReport::end_round(bool has_failed, Duration pause) {
  is_failing_ = has_failed;
  round_due_ = os::boot_now() + pause + kLongestRound;
}

bool ArchiverReport::is_failing() {
  const bool is_overdue = os::boot_now() > round_due_.load();
  if (is_overdue && !was_overdue_)
    print_error("witan: the archive falls behind: one copy has taken a minute; check the archive's disk, and the link");
  was_overdue_ = is_overdue;
  return is_overdue || is_failing_;
}

// Waits for the loop, because the reporter refers to this object.
ArchiverReport::~ArchiverReport() {
  (void)library::Access::engine(client_)->wait<bool>([this](client::Api& /*api*/, library::Done<bool> done) {
    reporter_.reset();
    done(true);
  });
}

}  // namespace witan::cli
