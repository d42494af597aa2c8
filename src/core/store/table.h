// Table: an ordered map without versions, whose old rows slices can still read (core P4a, S4).
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <absl/container/btree_map.h>

namespace witan::store {

// Old rows of a table, for readers that began before the rows changed. Each old row is stored once for all readers, and
// deleted when no reader needs it.
template <class Key, class Row, class Less>
class OldRows {
 public:
  // Moments increase. A reader holds the moment at which it began.
  using Moment = uint64_t;
  struct Old {
    Moment until;            // the last moment at which the row had this content
    std::optional<Row> row;  // nullopt: absent
  };
  using Rows = std::map<Key, std::vector<Old>, Less>;

  Moment hold() {
    held_.insert(++newest_);
    return newest_;
  }
  void release(Moment moment) {
    held_.erase(moment);
    const Moment oldest = held_.empty() ? newest_ + 1 : *held_.begin();
    for (; !order_.empty() && order_.front().first < oldest; order_.pop_front()) {
      const auto it = rows_.find(order_.front().second);
      it->second.erase(it->second.begin());
      if (it->second.empty()) rows_.erase(it);
    }
  }
  // Must be called before the row at `key` changes; `row` is its old content.
  void keep(const Key& key, const std::optional<Row>& row) {
    if (held_.empty()) return;
    std::vector<Old>& olds = rows_[key];
    if (!olds.empty() && olds.back().until == newest_) return;
    olds.push_back({newest_, row});
    order_.emplace_back(newest_, key);
  }

  const Rows& rows() const { return rows_; }
  // The content of a row of rows() at `moment`; null if the row has not changed since.
  static const Old* at(const std::vector<Old>& olds, Moment moment) {
    const auto it = std::ranges::find_if(olds, [&](const Old& old) { return old.until >= moment; });
    return it == olds.end() ? nullptr : &*it;
  }

 private:
  Moment newest_ = 0;
  std::set<Moment> held_;
  Rows rows_;
  std::deque<std::pair<Moment, Key>> order_;  // the entries of rows_, oldest first
};

// An ordered map that can be iterated in slices as it was when the iteration began. Before a row changes, its old
// content is copied for each iteration that has not reached the row. Rows should therefore be small. Less may be
// transparent.
template <class Key, class Row, class Less = std::less<Key>>
class Table {
 private:
  using Map = absl::btree_map<Key, Row, Less>;
  struct Walking {
    std::optional<Key> passed;                     // rows up to this key were returned
    std::map<Key, std::optional<Row>, Less> kept;  // old content of changed rows above `passed`; nullopt: absent
  };
  using Olds = OldRows<Key, Row, Less>;

 public:
  size_t size() const { return rows_.size(); }
  auto begin() const { return rows_.begin(); }
  auto end() const { return rows_.end(); }

  template <class K>
  const Row* find(const K& key) const {
    const auto it = rows_.find(key);
    return it == rows_.end() ? nullptr : &it->second;
  }
  // The first row above `key`.
  template <class K>
  auto upper_bound(const K& key) const {
    return rows_.upper_bound(key);
  }
  // Returns the row for a change; null if the key is absent.
  template <class K>
  Row* edit(const K& key) {
    const auto it = rows_.find(key);
    if (it == rows_.end()) return nullptr;
    keep(it->first, it->second);
    return &it->second;
  }
  // Requires that the key is absent.
  Row& insert(Key key, Row row) {
    keep(key, std::nullopt);
    return rows_.emplace(std::move(key), std::move(row)).first->second;
  }
  // Requires that the key exists.
  template <class K>
  void erase(const K& key) {
    const auto it = rows_.find(key);
    keep(it->first, it->second);
    rows_.erase(it);
  }

  // Iterates over the rows as they were at construction, in key order. The table must exist when next() is called.
  class Walk {
   public:
    explicit Walk(Table& table) : table_(&table), walking_(std::make_shared<Walking>()) {
      table.walks_.push_back(walking_);
    }
    // Returns the next row; nullopt at the end.
    std::optional<std::pair<Key, Row>> next() {
      for (;;) {
        const auto live = walking_->passed ? table_->rows_.upper_bound(*walking_->passed) : table_->rows_.begin();
        const auto kept = walking_->kept.begin();
        const bool has_live = live != table_->rows_.end();
        if (!has_live && kept == walking_->kept.end()) return std::nullopt;
        if (kept == walking_->kept.end() || (has_live && table_->rows_.key_comp()(live->first, kept->first))) {
          walking_->passed = live->first;
          return std::pair<Key, Row>(live->first, live->second);
        }
        auto row = walking_->kept.extract(kept);
        walking_->passed = row.key();
        if (row.mapped()) return std::pair<Key, Row>(row.key(), std::move(*row.mapped()));
      }
    }

   private:
    Table* table_;
    std::shared_ptr<Walking> walking_;
  };

  // Reads the rows as they were when hold() was called, by key or in order; before hold() it reads the current rows.
  // The cost of a change does not depend on the number of Past objects, unlike with Walk. The table must exist at every
  // call except destruction.
  class Past {
   public:
    explicit Past(const Table& table) : table_(&table) {}
    Past(const Past&) = delete;
    Past& operator=(const Past&) = delete;
    ~Past() {
      if (olds_ != nullptr) olds_->release(moment_);
    }
    void hold() {
      olds_ = table_->olds_;
      moment_ = olds_->hold();
    }

    template <class K>
    const Row* find(const K& key) const {
      if (olds_ != nullptr) {
        const auto it = olds_->rows().find(key);
        const auto* const old = it == olds_->rows().end() ? nullptr : Olds::at(it->second, moment_);
        if (old != nullptr) return old->row ? &*old->row : nullptr;
      }
      return table_->find(key);
    }
    // Calls `visit(key, row)` for the rows above `key`, in order, until `visit` returns false.
    template <class K, class Visit>
    void visit_above(const K& key, Visit&& visit) const {
      auto live = table_->rows_.upper_bound(key);
      const auto live_end = table_->rows_.end();
      if (olds_ != nullptr) {
        const auto less = table_->rows_.key_comp();
        const auto old_end = olds_->rows().end();
        for (auto old = olds_->rows().upper_bound(key); old != old_end; ++old) {
          for (; live != live_end && less(live->first, old->first); ++live) {
            if (!visit(live->first, live->second)) return;
          }
          const auto* const then = Olds::at(old->second, moment_);
          const bool is_live = live != live_end && !less(old->first, live->first);
          const Row* const row = then != nullptr ? (then->row ? &*then->row : nullptr)
                                 : is_live       ? &live->second
                                                 : nullptr;
          if (row != nullptr && !visit(old->first, *row)) return;
          if (is_live) ++live;
        }
      }
      for (; live != live_end; ++live) {
        if (!visit(live->first, live->second)) return;
      }
    }

   private:
    const Table* table_;
    std::shared_ptr<Olds> olds_;
    typename Olds::Moment moment_ = 0;
  };

 private:
  void keep(const Key& key, const std::optional<Row>& row) {
    olds_->keep(key, row);
    if (walks_.empty()) return;
    std::erase_if(walks_, [](const std::weak_ptr<Walking>& walk) { return walk.expired(); });
    for (const std::weak_ptr<Walking>& walk : walks_) {
      const std::shared_ptr<Walking> walking = walk.lock();
      const bool passed = walking->passed && !rows_.key_comp()(*walking->passed, key);
      if (!passed) walking->kept.try_emplace(key, row);
    }
  }

  Map rows_;
  std::vector<std::weak_ptr<Walking>> walks_;
  std::shared_ptr<Olds> olds_ = std::make_shared<Olds>();  // a Past may outlive the table
};

}  // namespace witan::store
