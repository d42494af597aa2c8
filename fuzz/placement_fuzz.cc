// Feeds hostile keys and values to the parsers of a placement, to its controller's board and to a router's table.
// Checks that accepted values survive encoding, and that the board comes to rest and writes only readable values.
//
// Each line of the input is "<key below /p/> <value>"; a line without a value deletes the key. A first line that is a
// definition replaces the default one.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "foundation/base/check.h"
#include "recipes/placement/board.h"
#include "recipes/placement/number_texts.h"
#include "recipes/placement/routed_call.h"
#include "recipes/placement/routes.h"

namespace witan::placement {
namespace {

constexpr int64_t kMostFuzzedPartitions = 4;

template <class... Records>
void parse(std::string_view value) {
  const auto one = [&]<class Record>(const Result<Record>& record) {
    CHECK(!record || decode<Record>(encode(*record)) == record);
  };
  (one(decode<Records>(value)), ...);
}

void parse_number_texts(std::string_view text) {
  if (const Result<Version> version = parse_version(text)) CHECK(parse_version(version_text(*version)) == version);
  if (const Result<Dimension> dimension = parse_dimension(text)) CHECK(text.starts_with(dimension->name));
  for (const auto& [name, amount] : parse_amounts(text).value_or(NamedAmounts())) CHECK(amount >= 0);
  if (const auto weights = parse_weights_json(text)) CHECK(weights->empty() || weights->begin()->first >= 0);
}

// A store of keys, with a board and a table that follow the store.
class Store {
 public:
  explicit Store(const Definition& definition) : board_(keys, definition), routes_(keys) {
    write(keys.definition(), encode(definition));
  }

  Result<> write(const std::string& key, std::string_view value) {
    const Revision created = value.empty() ? 0 : created_.try_emplace(key, revision_).first->second;
    if (value.empty()) created_.erase(key);
    const client::EventType type = value.empty() ? client::EventType::Delete : client::EventType::Put;
    const client::Event event{type, {key, created, revision_++, 1, std::string(value)}, {}};
    routes_.apply(event);
    return board_.apply(event);
  }

  // Commits the writes of one round. Returns whether there were any.
  bool control() {
    std::vector<client::Write> writes = board_.review(Instant());
    board_.settle(SIZE_MAX);
    for (Step& step : board_.next_steps(3)) writes.push_back(std::move(step.write));
    const bool plans = board_.wants_plan();
    if (plans) {
      const PlanJob job = board_.plan_job();
      board_.begin_plan();
      board_.set_plan(job, plan(job.input).layout);
    }
    for (const client::Write& each : writes) {
      for (const client::RequestOp& op : each.changes) commit(op);
    }
    if (routes_.definition()) routes_.find(0, routes_.definition()->model.initial());
    return plans || !writes.empty();
  }

  const Keys keys{"/p"};

 private:
  void commit(const client::RequestOp& op) {
    const auto* put = std::get_if<client::PutRequest>(&op.request);
    CHECK(
        (put != nullptr ? write(put->key, put->value) : write(std::get<client::DeleteRangeRequest>(op.request).key, ""))
            .has_value());
  }

  Board board_;
  Routes routes_;
  std::map<std::string, Revision> created_;
  Revision revision_ = 1;
};

void run(std::string_view input) {
  PartitionCall call;
  PartitionCall again;
  if (decode_call(input, call)) CHECK(decode_call(encode_call(call), again));
  Definition definition =
      decode<Definition>(input.substr(0, input.find('\n'))).value_or(Definition{.partitions = 2, .replicas = 2});
  definition.partitions = std::min(definition.partitions, kMostFuzzedPartitions);
  Store store(definition);
  size_t rounds = 100;
  while (!input.empty()) {
    const std::string_view line = input.substr(0, input.find('\n'));
    input.remove_prefix(std::min(line.size() + 1, input.size()));
    const size_t space = line.find(' ');
    const std::string_view value = space == std::string_view::npos ? "" : line.substr(space + 1);
    parse<Definition, Profile, Order, Report, IdList, Holders, DrainRecord, ControllerRecord, Inquiry, WeightRecord>(
        value);
    parse_number_texts(value);
    if (const Result<Ticket> ticket = parse_ticket(value)) CHECK(parse_ticket(ticket_text(*ticket)).has_value());
    [[maybe_unused]] const Result<> read = store.write(store.keys.all().append(line.substr(0, space)), value);
    store.control();
    rounds += 10;
  }
  for (; store.control(); --rounds) CHECK(rounds > 0, "the board does not come to rest");
}

}  // namespace
}  // namespace witan::placement

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::placement::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
