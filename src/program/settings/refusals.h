// Refusals: decides whether the reading of settings goes on after an error.
#pragma once

#include <algorithm>
#include <string>
#include <vector>
#include "foundation/base/result.h"

namespace witan::config {

// A server stops at its first refusal. `witan check` goes on, so that it can list all of them.
class Refusals {
 public:
  Refusals() = default;
  // `list` must outlive all copies of this object.
  explicit Refusals(std::vector<std::string>& list) : list_(&list) {}

  bool collects() const { return list_ != nullptr; }

  // Returns the result of a step, unless the error is collected. The later steps must not rely on this one.
  Result<> note(Result<> step) const {
    if (step || list_ == nullptr) return step;
    if (std::ranges::count(*list_, step.error().message) == 0) list_->push_back(step.error().message);
    return {};
  }

 private:
  std::vector<std::string>* list_ = nullptr;
};

}  // namespace witan::config
