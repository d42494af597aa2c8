#include "mirror/mirror.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace witan::mirror {
namespace {

using env::MetricKind;
constexpr env::Metric kActiveMetric{"witan_mirror_active", MetricKind::Gauge, "1 if this mirror is the elected one."};
constexpr env::Metric kLagMetric{"witan_mirror_lag_seconds", MetricKind::Gauge,
                                 "The copy has all changes that the source acknowledged this long ago."};
constexpr env::Metric kLagRevisionsMetric{"witan_mirror_lag_revisions", MetricKind::Gauge,
                                          "Revisions of the source that the copy is not known to have."};
constexpr env::Metric kChangesMetric{"witan_mirror_changes_total", MetricKind::Counter, "Keys written or deleted."};
constexpr env::Metric kComparisonsMetric{"witan_mirror_comparisons_total", MetricKind::Counter,
                                         "Comparisons of all keys."};

constexpr Duration kElectionPatience = seconds(5);  // without another candidate
constexpr Duration kPauseAfterError = milliseconds(500);

}  // namespace

Mirror::Mirror(client::Api& source, client::Api& destination, Options options, Function<void(Result<>)> on_end,
               Logger log)
    : source_(source), destination_(destination), options_(std::move(options)), on_end_(std::move(on_end)),
      log_(std::move(log)), started_(source.loop().now()), session_(destination, {options_.ttl}),
      election_(session_, election_name(options_.prefixes.destination)), timer_(source.loop()) {
  session_.listen({.on_lost =
                       [this](client::LeaseId lease) {
                         if (!leadership_ || leadership_->lease != lease) return;
                         leadership_.reset();
                         on_error(
                             {Code::Unavailable,
                              "this mirror has lost the election, because the destination did not answer in time"});
                       },
                   .on_granted = [](client::LeaseId) {}});
  campaign();
}

// A read comes first, because a campaign waits without an error while the destination is unreachable.
void Mirror::campaign() {
  auto on_place = guard_.wrap([this](Result<client::Place> place) {
    if (!place && place.error().code == Code::Timeout) {
      return on_error({Code::Unavailable,
                       "the destination has no room for the election, or another mirror has won it; "
                       "`witan status` shows a full quota"});
    }
    if (!place) return on_error(place.error());
    leadership_ = std::move(*place);
    log_.info("this mirror is the active one");
    copy();
  });
  const std::string name = election_.name() + '/';
  const client::RangeRequest others{.key = name, .range_end = client::prefix_end(name), .count_only = true};
  destination_.range(
      others, kRequestTimeout, guard_.wrap([this, on_place = std::move(on_place)](const auto& response) mutable {
        if (!response) return on_error(described("destination", response.error()));
        if (response->count > 0) {
          log_.info("waiting, because another mirror is active");
          problem_.clear();
        }
        if (on_end_)
          election_.campaign(options_.name,
                             response->count > 0 ? Instant::never() : source_.loop().now() + kElectionPatience,
                             std::move(on_place));
      }));
}

void Mirror::copy() {
  if (!on_end_) return;
  auto on_current = [this] {
    if (!std::exchange(problem_, "").empty()) log_.info("the copy is up to date again");
    if (options_.once) timer_.start({}, [this] { stop({}); });
  };
  copier_ = std::make_unique<Copier>(Copier::Parts{source_, destination_, options_.prefixes, progress_, log_},
                                     leadership_->owns(), options_.overwrite,
                                     Copier::Handlers{[this](const Error& error) { on_error(error); }, on_current});
}

// After an error of the source, another mirror may have a better path to it, so each error gives up the leadership.
void Mirror::on_error(const Error& error) {
  if (!on_end_) return;
  if (error.code == Code::Invalid || error.code == Code::Corrupt || options_.once) return stop(error);
  if (std::exchange(problem_, error.message) != error.message) log_.warn("{}; trying again", error.message);
  copier_.reset();
  if (leadership_) election_.resign(std::exchange(leadership_, std::nullopt)->ticket);
  timer_.start(kPauseAfterError, [this] { campaign(); });
}

void Mirror::stop(Result<> result) {
  copier_.reset();
  timer_.cancel();
  if (on_end_) std::exchange(on_end_, nullptr)(std::move(result));
}

// A mirror that waits has no lag, unless it waits after an error.
void Mirror::measure(env::MetricPage& page) const {
  page.add(kActiveMetric, leadership_ ? 1 : 0);
  page.add(kChangesMetric, static_cast<double>(progress_.changes));
  page.add(kComparisonsMetric, static_cast<double>(progress_.comparisons));
  if (!leadership_ && problem_.empty()) return;
  page.add(kLagMetric,
           std::chrono::duration<double>(source_.loop().now() - progress_.current_at.value_or(started_)).count());
  page.add(kLagRevisionsMetric,
           static_cast<double>(std::max<client::Revision>(progress_.source_revision - progress_.revision, 0)));
}

}  // namespace witan::mirror
