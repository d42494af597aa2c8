#include "core/raft/types.h"

#include <algorithm>
#include <limits>

#include "foundation/base/coding.h"

namespace witan::raft {
namespace {

// Field numbers of the encoded Configuration and Member. A number is never reused with another meaning.
enum ConfigurationField : uint32_t {
  kMember = 1,
  kJoint = 2,
  kLastNumber = 3,
  kRemoved = 4,
  kVersion = 5,
  kChanged = 6,
  kBarred = 7
};
enum MemberField : uint32_t { kId = 1, kIncoming = 2, kOutgoing = 3, kInfo = 4 };

bool to_suffrage(uint64_t number, Suffrage& suffrage) {
  if (number > static_cast<uint64_t>(Suffrage::Voter)) return false;
  suffrage = static_cast<Suffrage>(number);
  return true;
}

Result<Member> decode_member(std::string_view bytes) {
  Member member;
  FieldReader reader(bytes);
  bool known = true;
  while (reader.next()) {
    switch (reader.field()) {
      case kId: member.id = MemberId(reader.uint()); break;
      case kIncoming: known = to_suffrage(reader.uint(), member.incoming) && known; break;
      case kOutgoing: known = to_suffrage(reader.uint(), member.outgoing) && known; break;
      case kInfo: member.info = Blob(reader.bytes()); break;
      default: break;
    }
  }
  if (!reader.ok()) return fail(Code::Corrupt, "a member of a configuration is damaged");
  if (!known) return fail(Code::Corrupt, "a member of a configuration has a suffrage this version does not know");
  if (member.id == kNoMember) return fail(Code::Corrupt, "a member of a configuration has no id");
  return member;
}

template <class Range, class Projection>
bool strictly_increasing(const Range& range, Projection projection) {
  return std::ranges::adjacent_find(range, std::ranges::greater_equal{}, projection) == range.end();
}

Result<> check_shape(const Configuration& configuration) {
  if (!strictly_increasing(configuration.members, &Member::id)) {
    return fail(Code::Corrupt, "the members of a configuration are not sorted or contain a duplicate");
  }
  if (!strictly_increasing(configuration.removed, std::identity{})) {
    return fail(Code::Corrupt, "the removed members of a configuration are not sorted");
  }
  return {};
}

}  // namespace

const Member* Configuration::find(MemberId id) const {
  const auto at = std::ranges::lower_bound(members, id, {}, &Member::id);
  return at != members.end() && at->id == id ? &*at : nullptr;
}

bool Configuration::is_voter(MemberId id) const {
  const Member* member = find(id);
  if (member == nullptr) return false;
  return member->incoming == Suffrage::Voter || (joint && member->outgoing == Suffrage::Voter);
}

bool Configuration::is_learner(MemberId id) const { return find(id) != nullptr && !is_voter(id); }

std::string encode(const Configuration& configuration) {
  std::string out;
  FieldWriter writer(out);
  for (const Member& member : configuration.members) {
    writer.message(kMember, [&](FieldWriter& body) {
      body.uint(kId, member.id.value);
      body.uint(kIncoming, static_cast<uint64_t>(member.incoming));
      body.uint(kOutgoing, static_cast<uint64_t>(member.outgoing));
      if (!member.info.is_null()) body.bytes_always(kInfo, member.info);
    });
  }
  writer.uint(kJoint, configuration.joint ? 1 : 0);
  writer.uint(kLastNumber, configuration.last_number);
  for (const MemberId id : configuration.removed) writer.uint_always(kRemoved, id.value);
  writer.uint(kVersion, configuration.version);
  writer.sint(kChanged, configuration.changed.ms);
  for (const std::string& name : configuration.barred) writer.bytes_always(kBarred, name);
  return out;
}

Result<Configuration> decode_configuration(std::string_view bytes) {
  Configuration configuration;
  FieldReader reader(bytes);
  while (reader.next()) {
    switch (reader.field()) {
      case kMember: {
        configuration.members.push_back(TRY(decode_member(reader.bytes())));
        break;
      }
      case kJoint: configuration.joint = reader.boolean(); break;
      case kLastNumber: {
        const uint64_t number = reader.uint();
        if (number > std::numeric_limits<uint32_t>::max()) return fail(Code::Corrupt, "a member number is too large");
        configuration.last_number = static_cast<uint32_t>(number);
        break;
      }
      case kRemoved: configuration.removed.push_back(MemberId(reader.uint())); break;
      case kVersion: configuration.version = reader.uint(); break;
      case kChanged: configuration.changed = WallTime{reader.sint()}; break;
      case kBarred: configuration.barred.emplace_back(reader.bytes()); break;
      default: break;
    }
  }
  if (!reader.ok()) return fail(Code::Corrupt, "a configuration is damaged");
  // Up to 0.4.0, a recovery from a joint configuration stored the leaving members twice.
  std::vector<MemberId>& removed = configuration.removed;
  removed.erase(std::unique(removed.begin(), removed.end()), removed.end());
  TRY(check_shape(configuration));
  return configuration;
}

}  // namespace witan::raft
