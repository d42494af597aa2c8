// HoldersTest: a fixture with one partition, whose primary admits and removes as the test says.
#pragma once

#include <optional>
#include <string>

#include "recipes/placement/holder_set.h"
#include "recipes/placement/testing/programs.h"

namespace witan::placement::participant_test {

inline constexpr Strictness kStrict = Strictness::Strict;

// All tests use partition 0. The participant z leads, and no preference names z.
class HoldersTest : public PlacementTest {
 protected:
  void prefer(const std::string& letters) {
    IdList list;
    for (const char letter : letters) list.ids.push_back({letter});
    etcd_.put(kKeys.preference(0), encode(list));
  }
  // The first letter becomes the primary, and all letters become holders.
  void begin(Definition definition, const std::string& letters) {
    definition.partitions = 1;
    definition.max_absent_percent = 100;
    // The programs report versions, so the controller would otherwise compare them in every strict placement.
    definition.extensions.trusts_holders = definition.is_strict() && !definition.extensions.compares_versions;
    prefer(letters);
    settle(definition, "z");
    for (const char letter : letters) {
      start({letter});
      run();
      if (!definition.is_strict() || letter == letters[0]) continue;
      EXPECT_TRUE(admit(ticket_of({letter})));
    }
    run();
    for (const auto& program : all_) program->hops.clear();
  }
  // Such as "1: ab/c": the epoch, the holders and the former holders.
  std::string record() const {
    const Holders stored = decode<Holders>(etcd_.find(kKeys.holders(0))->value).value();
    std::string text = fmt::format("{}: ", stored.epoch);
    for (const Holder& each : stored.current) text += each.id;
    text += "/";
    for (const FormerHolder& each : stored.former) text += each.holder.id;
    return text;
  }
  std::string primary() const {
    const client::KeyValue* slot = etcd_.find(kKeys.slot(0, "primary", 0));
    return slot == nullptr ? "" : slot->value;
  }

  template <class T = void, class Operation>
  Result<T> await(Operation operation) {
    std::optional<Result<T>> result;
    operation([&](Result<T> got) { result = std::move(got); });
    loop_.run_until([&] { return result.has_value(); });
    return *result;
  }
  // The set of the primary at the first call.
  HolderSet& set() {
    if (!set_) set_.emplace(query_, etcd_.find(kKeys.slot(0, "primary", 0))->create_revision);
    return *set_;
  }
  Ticket ticket_of(const std::string& id) { return at(id).ascents.at(0).ticket; }
  Result<> admit(const Ticket& ticket) {
    return await([&](auto done) { set().admit(operator_.api, ticket, done); });
  }
  Result<> remove(const std::string& id) {
    return await([&](auto done) { set().remove(operator_.api, id, done); });
  }
  Result<> refresh() {
    return await([&](auto done) { set().refresh(operator_.api, done); });
  }
  HopData told(const Holder& self) {
    const auto view = await<HolderView>([&](auto done) { look_up_holders(operator_.api, query_, done); });
    return describe_ascent(at(self.id).ascents.at(0), self, view.value());
  }

  const PartitionQuery query_{kKeys, 0, seconds(5)};
  std::optional<HolderSet> set_;
};

}  // namespace witan::placement::participant_test
