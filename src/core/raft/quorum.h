// Quorum: decides by majority, and for a joint configuration by the majorities of both halves (thesis 4.3).
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "core/raft/types.h"

namespace witan::raft {

enum class Ballot : uint8_t { Pending, Won, Lost };

// Returns the largest value that more than half of `values` reach, a default value if there are none. Reorders
// `values`.
template <class Value>
Value majority_value(std::span<Value> values) {
  if (values.empty()) return Value{};
  const size_t majority = values.size() / 2 + 1;
  const auto nth = values.begin() + static_cast<std::ptrdiff_t>(majority - 1);
  std::nth_element(values.begin(), nth, values.end(), [](const Value& a, const Value& b) { return a > b; });
  return *nth;
}

// The voters that must agree. Both lists are sorted; `outgoing` is empty unless the configuration is joint.
class Quorum {
 public:
  Quorum() = default;
  explicit Quorum(const Configuration& configuration);

  const std::vector<MemberId>& incoming() const { return incoming_; }
  const std::vector<MemberId>& outgoing() const { return outgoing_; }
  bool contains(MemberId id) const;
  // True if `id` is the only voter.
  bool is_only(MemberId id) const;

  // Returns the largest value that a quorum has reached, where value_of(id) is the value of a voter. Returns a default
  // value if there are no voters, so that nothing is ever agreed.
  template <class ValueOf>
  auto agreed(ValueOf&& value_of) const {
    const auto first = half(incoming_, value_of);
    return outgoing_.empty() ? first : std::min(first, half(outgoing_, value_of));
  }

  // Counts votes. vote_of(id) -> std::optional<bool>: granted, refused, or not received. Lost as soon as the missing
  // votes cannot change the result.
  template <class VoteOf>
  Ballot tally(VoteOf&& vote_of) const {
    const Ballot first = count(incoming_, vote_of);
    const Ballot second = outgoing_.empty() ? first : count(outgoing_, vote_of);
    if (first == Ballot::Lost || second == Ballot::Lost) return Ballot::Lost;
    return first == Ballot::Won && second == Ballot::Won ? Ballot::Won : Ballot::Pending;
  }

 private:
  template <class ValueOf>
  static auto half(const std::vector<MemberId>& voters, ValueOf& value_of) {
    using Value = decltype(value_of(MemberId{}));
    std::array<Value, 9> few{};  // saves an allocation in clusters of usual size
    std::vector<Value> many;
    std::span<Value> values(few.data(), std::min(voters.size(), few.size()));
    if (voters.size() > few.size()) {
      many.resize(voters.size());
      values = many;
    }
    for (size_t i = 0; i < voters.size(); ++i) values[i] = value_of(voters[i]);
    return majority_value(values);
  }

  template <class VoteOf>
  static Ballot count(const std::vector<MemberId>& voters, VoteOf& vote_of) {
    const size_t majority = voters.size() / 2 + 1;
    size_t granted = 0;
    size_t refused = 0;
    for (const MemberId id : voters) {
      const std::optional<bool> vote = vote_of(id);
      if (vote.has_value()) ++(*vote ? granted : refused);
    }
    if (granted >= majority) return Ballot::Won;
    return refused > voters.size() - majority || voters.empty() ? Ballot::Lost : Ballot::Pending;
  }

  std::vector<MemberId> incoming_;
  std::vector<MemberId> outgoing_;
};

}  // namespace witan::raft
