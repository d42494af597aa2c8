#include "configuration/follower.h"

#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "wire/json.h"

namespace witan::configuration {
namespace {

constexpr Duration kFetchTimeout = seconds(5);
// The pause after a failure that only an operator or the machine can repair: a damaged key, no thread, a full disk.
constexpr Duration kRepairPause = seconds(5);

}  // namespace

Follower::Follower(client::Session& session, Keys keys, FollowerOptions options, Handlers handlers)
    : api_(session.api()), keys_(std::move(keys)), name_(std::move(options.name)),
      parse_timeout_(options.parse_timeout), handlers_(std::move(handlers)), stable_(std::move(options.initial)),
      stored_(stable_ ? stable_->id : VersionId()), cache_warning_(std::move(options.cache_warning)),
      examination_timer_(api_.loop()), retry_timer_(api_.loop()), store_timer_(api_.loop()),
      reporter_(session, keys_, options.token, [this] { step(); }),
      cache_(api_, keys_.history(), keys_.offer() + '\0',
             [this](const client::CacheUpdate& update) { on_update(update); }) {
  cache_.wait_for(0, Instant::never(), [this](const Result<>& read) {
    read_error_ = read ? "" : read.error().message;
    step();
  });
  step();
}

void Follower::report_failure(int64_t number, std::string reason) {
  if (!used_ || used_->number != number) return;
  failure_ = {*used_, std::move(reason)};
  step();
}

void Follower::clear_failure() {
  failure_.reset();
  step();
}

void Follower::on_update(const client::CacheUpdate& update) {
  for (const auto& [item, deleted] : update.changes) {
    if (item.key() == keys_.history()) {
      Result<History> history = deleted ? History() : decode_history(item.value());
      history_warning_ = history ? "" : fmt::format("the key {} is unreadable", keys_.history());
      if (history) history_ = *std::move(history);
      // An operator may have deleted the whole configuration, and a push asks only followers that have a report.
      if (deleted) reporter_.audit();
    } else if (item.key() == keys_.offer()) {
      const Result<Offer> offer = decode_offer(item.value());  // a deletion has no value
      offer_ = offer ? std::optional(*offer) : std::nullopt;
      if (offer) last_offer_ = offer->id;
    }
  }
  step();
}

// ---- Selection ----------------------------------------------------------------------------------

// Derives all actions from the present state.
void Follower::step() {
  const std::optional<VersionId> unknown = select();
  forget();
  // The offer comes last, so that a follower which accepts the offer has its own version already.
  if (!examining_ && unknown) fetch(*unknown);
  if (!examining_ && offer_ && needs_parser(offer_->id)) fetch(offer_->id);
  if (is_canary()) {
    use(accepted_.at(offer_->id), true);
  } else if (stable_) {
    use(*stable_, false);
  }
  store();
  reporter_.set(report());
  handlers_.on_readiness(missing(!unknown || rejected_.contains(*unknown)));
}

// Sets stable_ to the newest activated version that is known to be accepted. Returns a newer version that the parser
// must see, if any.
std::optional<VersionId> Follower::select() {
  std::optional<VersionId> unknown;
  for (const Activation& each : history_.versions) {
    if (const auto found = accepted_.find(each.id); found != accepted_.end()) stable_ = found->second;
    if (stable_ && stable_->id == each.id) break;
    if (!unknown && needs_parser(each.id)) unknown = each.id;
  }
  return unknown;
}

// Keeps the rejection of an offer that has ended, so that the report still has the reason.
void Follower::forget() {
  const auto offered = [this](const VersionId& id) { return offer_ && offer_->id == id; };
  std::erase_if(accepted_, [&](const auto& each) { return !offered(each.first); });
  std::erase_if(rejected_, [&](const auto& each) {
    const auto& [id, rejection] = each;
    return !history_.contains(id) && !offered(id) && (id != last_offer_ || rejection.retry_at != Instant::never());
  });
}

bool Follower::needs_parser(const VersionId& id) const {
  const auto rejection = rejected_.find(id);
  return rejection == rejected_.end() ? !accepted_.contains(id) : rejection->second.retry_at <= api_.loop().now();
}

// A canary needs a version to return to. A follower that has lost its lease returns at once, because it may be cut off
// from the news that the push has failed.
bool Follower::is_canary() const {
  if (!offer_ || !stable_ || !accepted_.contains(offer_->id) || (failure_ && failure_->id == offer_->id)) return false;
  const client::Revision created = reporter_.created();
  return created != 0 && created <= offer_->chosen_at && reporter_.id() <= offer_->last_canary;
}

// ---- Examination of one version -----------------------------------------------------------------

void Follower::fetch(const VersionId& id) {
  CHECK(!examining_);
  examining_ = id;
  auto done = [this, id](Result<client::RangeResponse> response) {
    read_error_ = response ? "" : response.error().message;
    if (!response) {
      examination_timer_.start(api_.pause(backoff_), [this] { end_examination(); });
      return step();
    }
    backoff_.reset();
    const Result<std::string> bytes = version_in(*std::move(response), keys_, id);
    bytes ? parse(id, Blob(*bytes)) : reject_for_now(id, bytes.error().message);
  };
  api_.range({.key = keys_.version(id.number)}, kFetchTimeout, guard_.wrap(std::move(done)));
}

void Follower::parse(const VersionId& id, const Blob& bytes) {
  if (parsers_ == kMostParsers) {
    return reject_for_now(id, fmt::format("{} calls of the parser hang: restart the program", parsers_));
  }
  const Result<> started = handlers_.parse(
      bytes, guard_.wrap([this, id, bytes](Result<Parsed> parsed) { on_parsed(id, bytes, std::move(parsed)); }));
  if (!started) return reject_for_now(id, started.error().message);
  ++parsers_;
  parsing_ = true;
  examination_timer_.start(parse_timeout_, [this, id] {
    rejected_[id] = {fmt::format("the parser has not returned within {}", wire::duration_text(parse_timeout_))};
    end_examination();
  });
}

// A result after the timeout counts, too, because the process may only have been paused.
void Follower::on_parsed(const VersionId& id, const Blob& bytes, Result<Parsed> parsed) {
  --parsers_;
  if (parsed) {
    rejected_.erase(id);
    accepted_[id] = {id, bytes, *std::move(parsed)};
  } else {
    accepted_.erase(id);
    rejected_[id] = {std::move(parsed).error().message};
  }
  if (examining_ == id && parsing_) return end_examination();
  step();
}

void Follower::reject_for_now(const VersionId& id, std::string reason) {
  rejected_[id] = {std::move(reason), api_.loop().now() + kRepairPause};
  retry_timer_.start(kRepairPause, [this] { step(); });
  end_examination();
}

void Follower::end_examination() {
  examination_timer_.cancel();
  examining_.reset();
  parsing_ = false;
  step();
}

// ---- Effects ------------------------------------------------------------------------------------

void Follower::use(const Version& version, bool canary) {
  if (used_ != version.id || canary_ != canary) {
    used_ = version.id;
    canary_ = canary;
    handlers_.use(version, canary);
  }
  if (!handlers_.announce || announcing_ || announced_ == version.id) return;
  announcing_ = true;
  announced_ = version.id;
  handlers_.announce(version, guard_.wrap([this] {
    announcing_ = false;
    step();
  }));
}

void Follower::store() {
  if (!handlers_.store || storing_ || !stable_ || stable_->id == stored_) return;
  storing_ = true;
  stored_ = stable_->id;
  store_timer_.cancel();
  handlers_.store(*stable_, guard_.wrap([this](const Result<>& written) {
    storing_ = false;
    cache_warning_ = written ? "" : written.error().message;
    if (!written) {
      store_timer_.start(kRepairPause, [this] {
        stored_ = {};
        store();
      });
    }
    step();
  }));
}

Report Follower::report() const {
  Report report{.name = name_,
                .uses = used_,
                .busy = announcing_ || (storing_ && cache_warning_.empty()),
                .accepts = {},
                .confirms = canary_ && offer_->confirm,
                .problem = problem(),
                .warning = history_warning_.empty() ? cache_warning_ : history_warning_,
                .left = false};
  const bool objects = offer_ && report.problem && report.problem->id == offer_->id;
  if (offer_ && !objects && accepted_.contains(offer_->id)) report.accepts = offer_->id;
  return report;
}

// The most urgent problem: with the offer, the active version, the version in use, or a newer offer that has ended.
std::optional<Problem> Follower::problem() const {
  const auto with = [this](const VersionId& id) -> std::optional<Problem> {
    if (const auto found = rejected_.find(id); found != rejected_.end()) return Problem{id, found->second.reason};
    return failure_ && failure_->id == id ? failure_ : std::nullopt;
  };
  std::optional<Problem> found;
  if (offer_) found = with(offer_->id);
  if (!found && !history_.versions.empty()) found = with(history_.versions.front().id);
  if (!found && used_) found = with(*used_);
  if (!found && last_offer_.number > used_.value_or(VersionId()).number) found = with(last_offer_);
  return found;
}

std::string Follower::missing(bool selected) const {
  if (!read_error_.empty() && (cache_.revision() == 0 || !selected)) return read_error_;
  if (cache_.revision() == 0) return "no server has answered";
  if (!selected) return "the active version is not parsed yet";
  if (stable_) {
    if (storing_) return "the cache file is not written yet";
    return reporter_.created() == 0 ? "the report of this program is not written yet" : "";
  }
  if (history_.versions.empty()) return history_warning_.empty() ? "no version was pushed yet" : history_warning_;
  const VersionId& active = history_.versions.front().id;
  return fmt::format("this program rejects version {}: {}", active.number, rejected_.at(active).reason);
}

}  // namespace witan::configuration
