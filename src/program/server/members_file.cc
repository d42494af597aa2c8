#include "program/server/members_file.h"

#include <memory>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/crc32c.h"
#include "foundation/os/input_file.h"
#include "program/settings/cluster_file.h"
#include "program/settings/shared_settings.h"

namespace witan::server {
namespace {

Result<std::set<std::string>> read_wanted_names(const std::string& path) {
  const std::string bytes = TRY(os::read_whole_file(path, 1));
  const std::string text = TRY(os::normalize_text(bytes));
  std::set<std::string> names = TRY(config::parse_member_names(text));
  if (names.empty()) return fail(Code::Invalid, "it has no name");
  return names;
}

}  // namespace

// The first list counts at once, so that a new leader admits no unwanted server.
MembersFile::MembersFile(std::string path, env::Loop& loop, node::Node& node, Logger log)
    : path_(std::move(path)), node_(node), log_(std::move(log)), timer_(loop), worker_(loop, "members") {
  const Result<std::set<std::string>> names = read_wanted_names(path_);
  if (names) last_read_ = *names;
  on_read(names);
}

void MembersFile::read_later() {
  timer_.start(seconds(1), [this] {
    const auto names = std::make_shared<Result<std::set<std::string>>>();
    worker_.run([names, path = path_] { *names = read_wanted_names(path); },
                guard_.wrap([this, names] { on_read(*names); }));
  });
}

// A list counts when it was read twice, because the half of a file that is being written is a valid list, too.
void MembersFile::on_read(const Result<std::set<std::string>>& names) {
  read_later();
  unreadable_.set_raised(!names);
  if (names && *names != last_read_) {
    last_read_ = *names;
    return;
  }
  const std::string state = names ? fmt::format("{}", fmt::join(*names, ", ")) : names.error().message;
  if (state == logged_) return;
  logged_ = state;
  if (!names) return log_.warn("the members file {} changes nothing: {}", path_, state);
  log_.info("the wanted members are {}", state);
  wanted_ = *names;
  node_.set_wanted(wanted_);
}

// The metrics need no user, so they have a checksum in place of the names.
void MembersFile::measure(env::MetricPage& page) const {
  const std::string names = fmt::format("{}", fmt::join(wanted_, ","));
  config::add_shared_setting(page, "members-file", fmt::format("the list {:08x}", crc32c(names)));
}

}  // namespace witan::server
