// ZnodeReader: reads znodes for ZooKeeper clients.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "core/store/acl.h"
#include "core/store/authorize.h"
#include "core/store/child_walk.h"
#include "core/store/state.h"
#include "core/store/store.h"
#include "foundation/base/function.h"

namespace witan::store {
namespace {

// Limits for the results of one ZnodeReads. A request of one megabyte can read one large znode fifty thousand times.
// Names are copied. Values are shared, but a reply cannot contain more than 2 GiB of them.
constexpr size_t kMostNameBytes = size_t{16} << 20;
constexpr size_t kMostBytes = size_t{1} << 30;

// The tables of the ZooKeeper view as they were when hold() was called; before hold(), the current tables. Has the
// functions that find_znode() requires.
class PastTables {
 public:
  explicit PastTables(State& state)
      : index_(state.index), at_(state.revision), pins_(state.pins), directories_(state.directories.rows()),
        hidden_(state.hidden.rows()), znode_rows_(state.znode_rows.rows()) {}

  void hold() {
    if (std::exchange(held_, true)) return;
    pin_ = pins_.hold(at_);
    directories_.hold();
    hidden_.hold();
    znode_rows_.hold();
  }

  const Version* version(std::string_view path) const {
    const VersionChain* const chain = index_.chain_of(path);
    return chain == nullptr ? nullptr : chain->at(at_);
  }
  const HiddenRow* hidden_row(std::string_view path) const { return hidden_.find(path); }
  const Directory* directory(std::string_view path) const { return directories_.find(path); }
  const ZnodeRow* znode_row(std::string_view path) const { return znode_rows_.find(path); }

  const Directories::Rows::Past& directories() const { return directories_; }
  const HiddenTable::Rows::Past& hidden() const { return hidden_; }
  Revision at() const { return at_; }

 private:
  const Index& index_;
  const Revision at_;
  Pins& pins_;
  Pin pin_;
  bool held_ = false;
  Directories::Rows::Past directories_;
  HiddenTable::Rows::Past hidden_;
  ZnodeTable::Rows::Past znode_rows_;
};

std::string prefix_below(std::string_view path) { return path == "/" ? "/" : std::string(path) + '/'; }

// Visits the rows of `table` below a path, starting above the key `from`. Sets `from` to the last visited key and
// subtracts 1 from `left` for each row. Returns true at the end.
template <class Table, class Visit>
bool visit_below(const Table& table, std::string_view prefix, std::string& from, size_t& left, Visit&& visit) {
  bool at_end = true;
  const std::string begin = from;
  table.visit_above(std::string_view(begin), [&](const Blob& key, const auto& row) {
    if (!key.view().starts_with(prefix)) return false;
    if (left == 0) return at_end = false;
    --left;
    from = key.view();
    visit(key.view(), row);
    return true;
  });
  return at_end;
}

}  // namespace

struct ZnodeReader::Progress {
  Progress(State& of, ZnodeReads asked, LeaseId by, std::vector<std::string_view> with)
      : state(of), reads(std::move(asked)), session(by), principals(std::move(with)),
        rights(Permit(of, principals, of.largest_stamp).standing().rights), tables(of) {
    out.items.reserve(reads.reads.size());
  }

  bool advance(size_t& left);
  void begin(const ZnodeRead& read);
  void fill(const ZnodeRead& read, const Znode& znode);
  void list_owned(std::string_view prefix);
  void list_children(std::string_view path);
  void count_below(std::string_view path);
  ZnodeReadsResult::Item& item() { return out.items.back(); }

  State& state;
  const ZnodeReads reads;
  const LeaseId session;
  const std::vector<std::string_view> principals;
  const auth::RightsPtr rights;  // null while access control is off
  PastTables tables;
  ZnodeReadsResult out;
  Function<bool(size_t&)> more;  // continues the last item; returns true when the item is complete
  size_t item_bytes = 0;         // the part of name_bytes that belongs to the last item
  size_t name_bytes = 0;
};

bool ZnodeReader::Progress::advance(size_t& left) {
  for (left = std::max<size_t>(left, 1);;) {
    const bool complete = !more || more(left);
    if (!out.items.empty()) {
      const size_t added = item().names.bytes() - item_bytes;
      item_bytes += added;
      name_bytes += added;
      out.bytes += added;
    }
    if (complete) {
      more = nullptr;
      if (out.items.size() == reads.reads.size() || name_bytes > kMostNameBytes || out.bytes > kMostBytes) return true;
    }
    if (!complete || left == 0) {
      tables.hold();
      return false;
    }
    left -= std::min(left, kZnodeCost);
    item_bytes = 0;
    begin(reads.reads[out.items.size()]);
    out.bytes += item().value.size();
  }
}

void ZnodeReader::Progress::begin(const ZnodeRead& read) {
  out.items.emplace_back();
  if (read.query == ZnodeQuery::Ephemerals) return list_owned(read.path);
  const Znode znode = find_znode(tables, read.path);
  const uint32_t needed = read.query == ZnodeQuery::Acl ? perm::kRead | perm::kAdmin : perm::kRead;
  const bool has_right = rights == nullptr || may_see(*rights, read.path, part_of(read.query));
  // ClickHouse asks for the features of its own server, and ends its session at any answer but these data or NoNode.
  const bool is_probe =
      read.query == ZnodeQuery::Data && (read.path == "/keeper/feature_flags" || read.path == "/keeper/api_version");
  if (has_right ? !znode.exists : is_probe) {
    item().reason = Reason::ZnodeNotFound;
  } else if (!has_right || !acl_allows(rights.get(), principals, needed, znode.row.acl)) {
    item().reason = Reason::PermissionDenied;
  } else {
    fill(read, znode);
  }
}

void ZnodeReader::Progress::fill(const ZnodeRead& read, const Znode& znode) {
  item().stat = Znodes::stat_of(read.path, znode);
  // The counts of quotas have no history, so a read in slices returns the counts at the time of its slice.
  const auto counted = is_hidden(read.path) ? state.quotas.stats(read.path) : std::nullopt;
  if (counted) item().stat.data_bytes = static_cast<int64_t>(counted->size());
  switch (read.query) {
    case ZnodeQuery::Data:
      if (counted) {
        item().value = Blob(*counted);
        break;
      }
      item().value = znode.version == nullptr ? Blob(std::string_view()) : znode.version->value;
      break;
    case ZnodeQuery::Acl:
      item().acl = znode.row.acl;
      item().is_admin = acl_allows(rights.get(), principals, perm::kAdmin, znode.row.acl);
      break;
    case ZnodeQuery::Children: return list_children(read.path);
    case ZnodeQuery::Descendants: return count_below(read.path);
    case ZnodeQuery::Exists:
    case ZnodeQuery::Ephemerals: break;
  }
}

// KeyWalk returns the keys that the lease owns when the walk begins. So this read must be the first or the only one.
void ZnodeReader::Progress::list_owned(std::string_view prefix) {
  if (const LeaseRow* const lease = state.leases.find(session); lease == nullptr || lease->ending) return;
  more = [this, prefix, walk = LeaseTable::KeyWalk(state.leases, session)](size_t& left) mutable {
    const std::vector<Blob> keys = walk.next(left);
    for (const Blob& key : keys) {
      if (key.view().starts_with(prefix)) item().names.push_back(key);
    }
    const bool complete = keys.size() < left;
    left -= keys.size();
    return complete;
  };
}

void ZnodeReader::Progress::list_children(std::string_view path) {
  if (!is_hidden(path)) {
    const Directory* const row = tables.directory(path);
    const int64_t children = row == nullptr ? 0 : row->children;
    const bool is_root = path == "/";
    if (children == 0 && !is_root) return;
    more = [this, is_root, walk = ChildWalk(state, path, tables.at(), children)](size_t& left) mutable {
      if (!walk.step(left, item().names)) return false;
      if (is_root) item().names.push_back(kHiddenRoot.substr(1));
      return true;
    };
    return;
  }
  if (path == kHiddenRoot) {
    item().names.push_back("config");
    item().names.push_back("quota");
  }
  const std::string prefix = prefix_below(path);
  more = [this, prefix, from = prefix](size_t& left) mutable {
    return visit_below(tables.hidden(), prefix, from, left, [&](std::string_view key, const HiddenRow&) {
      const std::string_view name = key.substr(prefix.size());
      if (name.find('/') == std::string_view::npos && !HiddenTable::is_base(key)) item().names.push_back(name);
    });
  };
}

// Counts descendants by adding up the child counts of all directories.
void ZnodeReader::Progress::count_below(std::string_view path) {
  int64_t& count = item().count;
  const std::string_view hidden = path == "/" ? kHiddenRoot : path;
  if (is_hidden(hidden)) {
    if (path == "/") count += HiddenTable::base_children(path);
    count += HiddenTable::base_children(hidden);
    if (const HiddenRow* const row = tables.hidden_row(hidden)) count += row->children.children;
  }
  if (const Directory* const row = tables.directory(path)) count += row->children;
  const std::string prefix = prefix_below(path);
  const std::string hidden_prefix = prefix_below(hidden);
  more = [this, prefix, hidden_prefix, from = prefix, hidden_from = hidden_prefix](size_t& left) mutable {
    const auto add = [this](std::string_view, const Directory& row) { item().count += row.children; };
    const auto add_hidden = [&](std::string_view key, const HiddenRow& row) { add(key, row.children); };
    return visit_below(tables.hidden(), hidden_prefix, hidden_from, left, add_hidden) &&
           visit_below(tables.directories(), prefix, from, left, add);
  };
}

ZnodeReader::ZnodeReader(std::unique_ptr<Progress> progress) : progress_(std::move(progress)) {}
ZnodeReader::ZnodeReader(ZnodeReader&&) noexcept = default;
ZnodeReader& ZnodeReader::operator=(ZnodeReader&&) noexcept = default;
ZnodeReader::~ZnodeReader() = default;

bool ZnodeReader::advance(size_t& left) { return progress_->advance(left); }

// The encoding takes as much again as the names.
ReadSize ZnodeReader::size() const {
  const size_t collected = progress_->name_bytes;
  if (!progress_->more || progress_->item_bytes == 0) return {collected, 2 * collected};
  const ZnodeReadsResult::Item& item = progress_->item();
  const size_t missing = std::max(static_cast<size_t>(item.stat.children), item.names.size()) - item.names.size();
  return {collected, 2 * (collected + missing * item.names.bytes() / item.names.size())};
}

ZnodeReadsResult ZnodeReader::finish() { return std::move(progress_->out); }

ZnodeReader Store::start_znodes(ZnodeReads reads, LeaseId session, std::vector<std::string_view> principals) const {
  return ZnodeReader(
      std::make_unique<ZnodeReader::Progress>(*state_, std::move(reads), session, std::move(principals)));
}

ZnodeReadsResult Store::read_znodes(const ZnodeReads& reads, LeaseId session,
                                    std::span<const std::string_view> principals) const {
  ZnodeReader::Progress progress(*state_, reads, session, {principals.begin(), principals.end()});
  size_t all = SIZE_MAX;
  progress.advance(all);
  return std::move(progress.out);
}

std::vector<std::string> Store::idle_znodes(WallTime now, std::string& after, size_t limit, size_t max_visited) const {
  std::vector<std::string> out;
  const auto& expiring = state_->znode_rows.expiring();
  auto it = after.empty() ? expiring.begin() : expiring.upper_bound(std::string_view(after));
  for (; it != expiring.end() && out.size() < limit && max_visited > 0; ++it, --max_visited) {
    after = it->view();
    const Znode znode = state_->znodes().find(*it);
    if (!znode.exists || znode.children.children > 0) continue;
    const bool expired = znode.version != nullptr && Stamp(now).ms() - znode.version->modified.ms() > znode.row.ttl_ms;
    if (znode.row.kind == ZnodeKind::Container ? znode.children.created > 0 : expired) out.emplace_back(*it);
  }
  if (it == expiring.end()) after.clear();
  return out;
}

}  // namespace witan::store
