// FairQueue: a queue in which each sender gets an equal share of the cost (core P7).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace witan::env {

// Weighted fair queueing (Demers, Keshav and Shenker, 1989). The virtual time is the cost that a sender has received
// who was always waiting. Items leave in the order of the virtual times at which they would be finished if all senders
// were served at once. So a cheap item of a new sender is next, and an expensive item is not passed for ever.
template <class Item>
class FairQueue {
 public:
  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  bool has(std::string_view sender) const { return lanes_.contains(sender); }
  size_t senders() const { return lanes_.size(); }
  // Requires has(sender).
  size_t size_of(std::string_view sender) const { return lanes_.find(sender)->second.size(); }

  // The items of one sender keep their order. Requires cost > 0.
  void push(std::string_view sender, uint64_t cost, Item item) {
    auto lane = lanes_.find(sender);
    if (lane == lanes_.end()) {
      lane = lanes_.try_emplace(std::string(sender)).first;
      order_.emplace(time_ + cost, lane);
    }
    lane->second.push_back({cost, std::move(item)});
    ++size_;
  }

  // These three require an item.
  Item& front() { return order_.begin()->second->second.front().item; }
  const std::string& front_sender() const { return order_.begin()->second->first; }
  Item pop() {
    const auto [finish, lane] = *order_.begin();
    order_.erase(order_.begin());
    Entry entry = std::move(lane->second.front());
    lane->second.pop_front();
    --size_;
    time_ += (entry.cost + lanes_.size() - 1) / lanes_.size();
    if (lane->second.empty()) {
      lanes_.erase(lane);
    } else {
      // The time has run ahead while senders came and went. That gives a waiting sender no claim to a burst.
      order_.emplace(std::max(finish, time_) + lane->second.front().cost, lane);
    }
    return std::move(entry.item);
  }

  // Removes and returns the items for which `is_selected` is true.
  template <class Test>
  std::vector<Item> take_if(Test is_selected) {
    std::vector<Item> taken;
    for (auto next = order_.begin(); next != order_.end();) {
      const auto place = next++;
      std::deque<Entry>& entries = place->second->second;
      for (Entry& entry : std::exchange(entries, {})) {
        is_selected(entry.item) ? taken.push_back(std::move(entry.item)) : entries.push_back(std::move(entry));
      }
      if (!entries.empty()) continue;
      lanes_.erase(place->second);
      order_.erase(place);
    }
    size_ -= taken.size();
    return taken;
  }

 private:
  struct Entry {
    uint64_t cost = 0;
    Item item;
  };
  using Lanes = std::map<std::string, std::deque<Entry>, std::less<>>;

  Lanes lanes_;                                              // by sender; no lane is empty
  std::multimap<uint64_t, typename Lanes::iterator> order_;  // each lane, by the finish of its first item
  uint64_t time_ = 0;
  size_t size_ = 0;
};

}  // namespace witan::env
