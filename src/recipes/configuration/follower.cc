#include "recipes/configuration/follower.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/wire/json.h"

namespace witan::configuration {
namespace {

constexpr Duration kFetchTimeout = seconds(5);
// The pause after a failure that only an operator or the machine can repair: a damaged key, no thread, a full disk.
constexpr Duration kRepairPause = seconds(5);
// The pauses between the examinations of an undecided version double from this one up to kRepairPause.
constexpr Duration kFirstRetryPause = milliseconds(500);

int64_t number_of(const std::optional<Version>& version) { return version ? version->id.number : 0; }

}  // namespace

// Code::Unknown counts as a final rejection, because an Error has that code if the parser sets none.
bool is_temporary(const Error& error) {
  if (client::is_rejected_credential(error)) return true;
  const Code code = error.code;
  return code == Code::Unavailable || code == Code::Timeout || code == Code::Exhausted || code == Code::Io;
}

Follower::Follower(client::Session& session, Keys keys, FollowerOptions options, Handlers handlers)
    : session_(session), api_(session.api()), keys_(std::move(keys)), name_(std::move(options.name)),
      observes_(options.observes), parse_timeout_(options.parse_timeout), handlers_(std::move(handlers)),
      stable_(std::move(options.initial)), unparsed_(std::move(options.unparsed)),
      min_version_(std::max({options.earlier_version, number_of(stable_), number_of(unparsed_)})),
      stored_(stable_ ? stable_->id : VersionId()), cache_warning_(std::move(options.cache_warning)),
      examination_timer_(api_.loop()), retry_timer_(api_.loop()), store_timer_(api_.loop()),
      reporter_(session, keys_, options.token, [this] { reconcile(); }),
      cache_(api_, keys_.history(), keys_.offer() + '\0',
             [this](const client::CacheUpdate& update) { on_update(update); }) {
  cache_.on_refusal([this](const Error& error) {
    read_error_ = error;
    reconcile();
  });
  reconcile();
}

void Follower::report_failure(int64_t number, std::string reason) {
  if (!used_ || used_->number != number) return;
  failure_ = {*used_, std::move(reason)};
  reconcile();
}

void Follower::clear_failure() {
  failure_.reset();
  reconcile();
}

void Follower::on_update(const client::CacheUpdate& update) {
  // An update shows that the watch works again, but says nothing about a failed read of a version.
  const bool is_fetching = examining_ && !parsing_;
  if (!is_fetching) read_error_.reset();
  for (const auto& [item, deleted] : update.changes) {
    if (item.key() == keys_.history()) {
      Result<History> history = deleted ? History() : decode_history(item.value());
      history_warning_ = history ? "" : fmt::format("the key {} is unreadable", keys_.history());
      if (history) history_ = *std::move(history);
      // An operator may have deleted the whole configuration. The report must then be written again, because a push
      // asks only followers that have a report.
      if (deleted) reporter_.audit();
    } else if (item.key() == keys_.offer() && !observes_) {
      const Result<Offer> offer = decode_offer(item.value());  // a deletion has no value
      offer_ = offer ? std::optional(*offer) : std::nullopt;
      if (offer) last_offer_ = offer->id;
    }
  }
  reconcile();
}

// ---- Selection ----------------------------------------------------------------------------------

void Follower::reconcile() {
  const std::vector<VersionId> wanted = select_stable();
  drop_obsolete_results();
  if (!examining_) examine_next(wanted);
  if (is_canary()) {
    use(accepted_.at(offer_->id), true);
  } else if (stable_) {
    use(*stable_, false);
  }
  store();
  if (!observes_) reporter_.set(report());
  if (handlers_.on_denial) handlers_.on_denial(reporter_.denial_at_start());
  handlers_.on_readiness(readiness(wanted));
}

// The cache file comes last, because a restore may have removed its version from the history.
std::vector<VersionId> Follower::candidates() const {
  std::vector<VersionId> ids;
  ids.reserve(history_.versions.size() + 1);
  for (const Activation& each : history_.versions) ids.push_back(each.id);
  if (unparsed_ && !history_.contains(unparsed_->id)) ids.push_back(unparsed_->id);
  return ids;
}

// The hold of writes after a restore ends with the first new lease, at which the reporter calls reconcile().
bool Follower::awaits_end_of_restore() const {
  return number_of(stable_) != 0 && !history_.contains(stable_->id) && !session_.has_lease_of_present_history();
}

// Walks from the newest version to the first accepted one. `wanted` collects the versions on the way that the parser
// has not finally rejected, because each of them could still replace the result.
std::vector<VersionId> Follower::select_stable() {
  std::vector<VersionId> wanted;
  if (awaits_end_of_restore()) return wanted;
  for (const VersionId& id : candidates()) {
    // Prevents a downgrade by a temporary error:
    //   1. The program has version 2.
    //   2. The program restarts, and the parser runs out of time or memory on version 2.
    //   3. The parser would accept version 1.
    // Test: ConfigurationTest.TemporaryErrorAtARestartCausesNoOlderVersion
    if (!wanted.empty() && id.number < min_version_) continue;
    if (const auto found = accepted_.find(id); found != accepted_.end()) stable_ = found->second;
    if (stable_ && stable_->id == id) {
      min_version_ = id.number;
      unparsed_.reset();
      break;
    }
    const auto rejection = rejected_.find(id);
    if (rejection == rejected_.end() || rejection->second.kind != Rejection::Kind::Final) wanted.push_back(id);
  }
  return wanted;
}

void Follower::drop_obsolete_results() {
  const auto offered = [this](const VersionId& id) { return offer_ && offer_->id == id; };
  std::erase_if(accepted_, [&](const auto& each) { return !offered(each.first); });
  std::erase_if(rejected_, [&](const auto& each) {
    const auto& [id, rejection] = each;
    const bool is_candidate = history_.contains(id) || (unparsed_ && unparsed_->id == id);
    // A rejection stays in the report after the push has failed, so that an operator can see the reason. An unreadable
    // key is no such reason, because the end of an offer deletes the key of its version.
    const bool explains_last_offer = id == last_offer_ && rejection.kind != Rejection::Kind::Unreadable;
    return !is_candidate && !offered(id) && !explains_last_offer;
  });
}

// A canary needs a stable version to return to. A follower that has lost its lease, and so its report, returns at once,
// because it may be disconnected and would not notice a failure of the push.
bool Follower::is_canary() const {
  if (!offer_ || !stable_ || !accepted_.contains(offer_->id)) return false;
  if (failure_ && failure_->id == offer_->id) return false;
  // The canaries are the followers with the lowest ids, among those that had a report when the push chose them.
  const client::Revision created = reporter_.created();
  return created != 0 && created <= offer_->chosen_at && reporter_.id() <= offer_->last_canary;
}

// ---- Examination of one version -----------------------------------------------------------------

void Follower::examine_next(std::vector<VersionId> wanted) {
  // The offer comes last, so that a follower which accepts the offer has its own version already.
  if (offer_ && !accepted_.contains(offer_->id)) wanted.push_back(offer_->id);
  // New versions come before retries, and retries take turns, so that slow failures starve no other version.
  std::optional<VersionId> next;
  Instant next_at = Instant::never();
  for (const VersionId& id : wanted) {
    const auto rejection = rejected_.find(id);
    if (rejection == rejected_.end()) return fetch(id);
    if (rejection->second.retry_at < next_at) {
      next = id;
      next_at = rejection->second.retry_at;
    }
  }
  if (!next) return;
  const Instant now = api_.loop().now();
  if (next_at <= now) return fetch(*next);
  retry_timer_.start(next_at - now, [this] { reconcile(); });
}

void Follower::fetch(const VersionId& id) {
  CHECK(!examining_);
  examining_ = id;
  if (unparsed_ && unparsed_->id == id) {
    // The cache file has supplied the bytes. They are parsed in a later turn, because parse() can call reconcile().
    examination_timer_.start({}, [this, id, bytes = unparsed_->bytes] { parse(id, bytes); });
    return;
  }
  auto done = [this, id](Result<client::RangeResponse> response) {
    if (!response) {
      // A failed read is no rejection. The examination stays open during the pause, so that no other read starts.
      read_error_ = response.error();
      examination_timer_.start(api_.pause(backoff_), [this] { end_examination(); });
      return reconcile();
    }
    read_error_.reset();
    backoff_.reset();
    const Result<std::string> bytes = version_in(*std::move(response), keys_, id);
    if (bytes) return parse(id, Blob(*bytes));
    reject(id, Rejection::Kind::Unreadable, bytes.error().message);
    end_examination();
  };
  api_.range({.key = keys_.version(id.number)}, kFetchTimeout, guard_.wrap(std::move(done)));
}

void Follower::parse(const VersionId& id, const Blob& bytes) {
  if (parsers_ == kMostParsers) {
    reject(id, Rejection::Kind::Temporary, fmt::format("{} calls of the parser hang: restart the program", parsers_));
    return end_examination();
  }
  const Result<> started = handlers_.parse(
      bytes, guard_.wrap([this, id, bytes](Result<Parsed> parsed) { on_parsed(id, bytes, std::move(parsed)); }));
  if (!started) {
    reject(id, Rejection::Kind::Temporary, started.error().message);
    return end_examination();
  }
  ++parsers_;
  parsing_ = true;
  examination_timer_.start(parse_timeout_, [this, id] {
    reject(id, Rejection::Kind::Hanging,
           fmt::format("the parser has not returned within {}", wire::duration_text(parse_timeout_)));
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
    const Error& error = parsed.error();
    reject(id, is_temporary(error) ? Rejection::Kind::Temporary : Rejection::Kind::Final, error.message);
  }
  // A late result must not end the examination of another version.
  if (examining_ == id && parsing_) return end_examination();
  reconcile();
}

void Follower::reject(const VersionId& id, Rejection::Kind kind, std::string reason) {
  Rejection& rejection = rejected_[id];
  rejection.kind = kind;
  rejection.reason = std::move(reason);
  rejection.pause = std::clamp(2 * rejection.pause, kFirstRetryPause, kRepairPause);
  const bool retried = kind == Rejection::Kind::Temporary || kind == Rejection::Kind::Unreadable;
  rejection.retry_at = retried ? api_.loop().now() + rejection.pause : Instant::never();
}

void Follower::end_examination() {
  examination_timer_.cancel();
  examining_.reset();
  parsing_ = false;
  reconcile();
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
    reconcile();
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
      api_.troubles().on_refusal(written.error());
      store_timer_.start(kRepairPause, [this] {
        // Makes store() write the same version again.
        stored_ = {};
        store();
      });
    }
    reconcile();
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
  const bool rejects_offer = offer_ && report.problem && report.problem->id == offer_->id;
  if (offer_ && !rejects_offer && accepted_.contains(offer_->id)) report.accepts = offer_->id;
  return report;
}

std::optional<Problem> Follower::problem() const {
  const auto problem_with = [this](const VersionId& id) -> std::optional<Problem> {
    if (const auto found = rejected_.find(id); found != rejected_.end()) return Problem{id, found->second.reason};
    return failure_ && failure_->id == id ? failure_ : std::nullopt;
  };
  std::optional<Problem> found;
  if (offer_) found = problem_with(offer_->id);
  if (!found && !history_.versions.empty()) found = problem_with(history_.versions.front().id);
  if (!found && used_) found = problem_with(*used_);
  if (!found && last_offer_.number > used_.value_or(VersionId()).number) found = problem_with(last_offer_);
  return found;
}

// Code::Timeout means "not yet": the message is the explanation for a caller whose wait ends now.
Result<> Follower::readiness(const std::vector<VersionId>& wanted) const {
  const bool is_refused = read_error_ && (read_error_->code == Code::Refused || read_error_->code == Code::Invalid);
  if (is_refused && !api_.resumption().waits(*read_error_, client::Life::Starting)) return *read_error_;
  const bool examined = std::ranges::all_of(wanted, [this](const VersionId& id) { return rejected_.contains(id); });
  if (read_error_ && (cache_.revision() == 0 || !examined)) return fail(Code::Timeout, read_error_->message);
  if (cache_.revision() == 0) return fail(Code::Timeout, "no server has answered");
  if (!examined) return fail(Code::Timeout, "the active version is not parsed yet");
  std::string reason = reason_not_ready();
  if (!reason.empty()) return fail(Code::Timeout, std::move(reason));
  return {};
}

std::string Follower::reason_not_ready() const {
  if (stable_) {
    if (storing_) return "the cache file is not written yet";
    return reporter_.created() == 0 && !observes_ ? "the report of this program is not written yet" : "";
  }
  if (history_.versions.empty()) return history_warning_.empty() ? "no version was pushed yet" : history_warning_;
  const VersionId& active = history_.versions.front().id;
  const Rejection& rejection = rejected_.at(active);
  const std::string_view verb = rejection.kind == Rejection::Kind::Final ? "rejects" : "has no verdict on";
  return fmt::format("this program {} version {}: {}", verb, active.number, rejection.reason);
}

}  // namespace witan::configuration
