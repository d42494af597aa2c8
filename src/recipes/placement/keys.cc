#include "recipes/placement/keys.h"

#include <charconv>

#include <fmt/format.h>

#include "client/connection/names.h"
#include "recipes/placement/records.h"

namespace witan::placement {
namespace {

// Reads the parts of a key from left to right. Each function consumes its part only if it returns true.
class KeyReader {
 public:
  explicit KeyReader(std::string_view key) : rest_(key) {}

  bool skip(std::string_view text) {
    if (!rest_.starts_with(text)) return false;
    rest_.remove_prefix(text.size());
    return true;
  }
  bool id(std::string_view& out) {
    out = rest_.substr(0, rest_.find('/'));
    return is_id(out) && skip(out);
  }
  // A number has one spelling, so that two keys never have the same meaning.
  template <class Number>
  bool number(Number& out) {
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), out);
    const std::string_view digits(rest_.data(), end);
    return error == std::errc() && (digits == "0" || digits.front() > '0') && skip(digits);
  }
  bool partition(PartitionId& out) { return number(out) && out < kMaxPartitions; }
  bool incarnation(ParsedKey& out) {
    return id(out.id) && skip("/") && number(out.incarnation) && out.incarnation > 0 && skip("/");
  }
  bool done() const { return rest_.empty(); }

 private:
  std::string_view rest_;
};

}  // namespace

bool is_id(std::string_view text) {
  return client::is_name(text, kMaxName) && text.find_first_of("/,") == std::string_view::npos;
}

std::string Keys::reports(const Incarnation& of) const { return fmt::format("{}{}/", reports(of.id), of.number); }
std::string Keys::orders(const Incarnation& of) const { return fmt::format("{}{}/", orders(of.id), of.number); }
std::string Keys::report(const Incarnation& of, PartitionId partition) const {
  return fmt::format("{}{}{}/{}/{}", name_, paths::kReplicas, of.id, of.number, partition);
}
std::string Keys::order(const Incarnation& of, PartitionId partition) const {
  return fmt::format("{}{}{}/{}/{}", name_, paths::kOrders, of.id, of.number, partition);
}
std::string Keys::slots(PartitionId partition) const { return fmt::format("{}{}{}/", name_, paths::kSlots, partition); }
std::string Keys::slot(PartitionId partition, std::string_view state, uint32_t slot) const {
  return fmt::format("{}{}{}/{}/{}", name_, paths::kSlots, partition, state, slot);
}
std::string Keys::owners(PartitionId partition) const {
  return fmt::format("{}{}{}", name_, paths::kOwners, partition);
}
std::string Keys::holders(PartitionId partition) const { return fmt::format("{}{}", holders(), partition); }
std::string Keys::preference(PartitionId partition) const {
  return fmt::format("{}{}{}", name_, paths::kPreferences, partition);
}

ParsedKey Keys::parse(std::string_view key) const {
  using enum ParsedKey::Kind;
  KeyReader in(key);
  ParsedKey out;
  const auto as = [&out](ParsedKey::Kind kind, bool valid) {
    out.kind = kind;
    return valid ? out : ParsedKey{};
  };
  if (!in.skip(name_)) return {};
  if (in.skip(paths::kReplicas)) return as(Report, in.incarnation(out) && in.partition(out.partition) && in.done());
  if (in.skip(paths::kOrders)) {
    if (!in.incarnation(out)) return {};
    const ParsedKey::Kind kind = in.skip(paths::kInquiries) ? Inquiry : Order;
    return as(kind, in.partition(out.partition) && in.done());
  }
  if (in.skip(paths::kWeights)) return as(Weights, in.partition(out.partition) && in.done());
  if (in.skip(paths::kSlots)) {
    return as(Slot, in.partition(out.partition) && in.skip("/") && in.id(out.state) && in.skip("/") &&
                        in.number(out.slot) && in.done());
  }
  if (in.skip(paths::kOwners)) return as(Owners, in.partition(out.partition) && in.done());
  if (in.skip(paths::kHolders)) return as(Holders, in.partition(out.partition) && in.done());
  if (in.skip(paths::kPreferences)) return as(Preference, in.partition(out.partition) && in.done());
  if (in.skip(paths::kMembers)) return as(Member, in.id(out.id) && in.done());
  if (in.skip(paths::kDrains)) return as(Drain, in.id(out.id) && in.done());
  if (in.skip(paths::kControllers)) return as(Controller, true);
  if (in.skip(paths::kLive)) return as(Live, in.id(out.id) && in.skip("/"));
  return as(Definition, in.skip(paths::kDefinition) && in.done());
}

}  // namespace witan::placement
