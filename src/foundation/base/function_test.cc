#include "foundation/base/function.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <utility>

namespace witan {
namespace {

// Counts its living instances, and notices a move that did not call the constructor.
struct Tracked {
  explicit Tracked(int& count) : alive(&count) { ++*alive; }
  Tracked(Tracked&& other) noexcept : Tracked(*other.alive) {}
  ~Tracked() { --*alive; }
  bool operator()() const { return self == this; }

  int* alive;
  const Tracked* self = this;
};

struct LargeTracked : Tracked {
  using Tracked::Tracked;
  std::array<char, 100> padding{};
};

template <class Closure>
void expect_one_owner() {
  int alive = 0;
  {
    Function<bool()> first = Closure(alive);
    Function<bool()> second = std::move(first);
    EXPECT_FALSE(first);
    EXPECT_TRUE(second());
    EXPECT_EQ(alive, 1);
    first = Closure(alive);
    first = std::move(second);
    EXPECT_TRUE(first());
    EXPECT_EQ(alive, 1);
    first = nullptr;
    EXPECT_EQ(alive, 0);
    second = Closure(alive);
  }
  EXPECT_EQ(alive, 0);
}

TEST(Function, OwnsASmallClosure) { expect_one_owner<Tracked>(); }
TEST(Function, OwnsALargeClosure) { expect_one_owner<LargeTracked>(); }

TEST(Function, KeepsTheStateOfAClosureWhenMoved) {
  Function<int()> first = [count = 0]() mutable { return ++count; };
  EXPECT_EQ(first(), 1);
  Function<int()> second = std::move(first);
  EXPECT_EQ(second(), 2);
  Function<int()>& same = second;
  second = std::move(same);
  EXPECT_EQ(second(), 3);
}

TEST(Function, ForwardsArgumentsAndResults) {
  Function<int&(int&, std::unique_ptr<int>)> add = [](int& sum, auto part) -> int& { return sum += *part; };
  int sum = 1;
  EXPECT_EQ(&add(sum, std::make_unique<int>(2)), &sum);
  EXPECT_EQ(sum, 3);
  static_assert(std::is_convertible_v<int (*)(), Task>);
  static_assert(!std::is_convertible_v<void (*)(int), Task>);
  static_assert(!std::is_convertible_v<int (*)(), Function<std::string()>>);
  static_assert(!std::is_copy_constructible_v<Task>);
}

TEST(Function, IsEmptyIfItsSourceIsEmpty) {
  EXPECT_FALSE(Task(static_cast<void (*)()>(nullptr)));
  EXPECT_FALSE(Task(Function<int()>()));
}

TEST(Function, TakesAFunctionThatItsOwnClosureOwns) {
  auto inner = std::make_unique<Function<int()>>([number = std::make_unique<int>(2)] { return *number; });
  Function<int()>& next = *inner;
  Function<int()> outer = [owned = std::move(inner)] { return 1; };
  outer = std::move(next);
  EXPECT_EQ(outer(), 2);
}

}  // namespace
}  // namespace witan
