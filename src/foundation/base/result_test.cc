#include "foundation/base/result.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>

namespace witan {
namespace {

struct Pair {
  int number = 0;
  std::string text;
};

Result<std::unique_ptr<int>> boxed(Result<int> number) { return std::make_unique<int>(TRY(std::move(number))); }

TEST(Result, HoldsAValueOrAnError) {
  EXPECT_EQ(**boxed(7), 7);
  const auto failed = boxed(fail(Code::Refused, "no"));
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error(), (Error{Code::Refused, "no"}));
  EXPECT_EQ(Result<int>(failed.error()).value_or(3), 3);
  EXPECT_TRUE(Result<>());
  EXPECT_EQ(Result<>(fail(Code::Io, "x")).error().code, Code::Io);
}

TEST(Result, ComparesWithValuesAndErrors) {
  EXPECT_EQ(Result<std::string>("a"), "a");
  EXPECT_EQ(Result<int>(fail(Code::Io, "x")), fail(Code::Io, "x"));
  EXPECT_FALSE(Result<int>(1) == Result<int>(2));
}

TEST(Result, BracesInitialiseTheValue) {
  const auto text = [](const Result<Pair>& pair) { return pair->text; };
  EXPECT_EQ(text({{1, "one"}}), "one");
  EXPECT_EQ(text({}), "");
}

TEST(Result, ConvertsToAResultOfAWiderType) {
  const Result<int64_t> wide = Result<int>(5);
  EXPECT_EQ(*wide, 5);
  // A Result is convertible to bool, but that is never its value.
  static_assert(!std::is_convertible_v<Result<std::string>, Result<bool>>);
}

TEST(Result, AssignmentReplacesAValueOrAnError) {
  const auto shared = std::make_shared<int>(1);
  {
    Result<std::shared_ptr<int>> first = shared;
    Result<std::shared_ptr<int>> second = fail(Code::Io, std::string(100, 'x'));
    std::swap(first, second);
    EXPECT_EQ(first.error().message.size(), 100u);
    first = second;
    EXPECT_EQ(shared.use_count(), 3);
    second = fail(Code::Io, "y");
    EXPECT_EQ(shared.use_count(), 2);
    EXPECT_NE(first, second);
  }
  EXPECT_EQ(shared.use_count(), 1);
  static_assert(!std::is_copy_constructible_v<Result<std::unique_ptr<int>>>);
}

TEST(Result, ReadingAMissingErrorThrows) {
  EXPECT_THROW((void)Result<int>(1).error(), std::logic_error);
  EXPECT_THROW((void)Result<>().error(), std::logic_error);
}

TEST(Result, ReadingAMissingValueThrows) {
  const Result<Pair> failed = fail(Code::NotFound, "no pair");
  EXPECT_THROW((void)failed.value(), std::logic_error);
  EXPECT_THROW((void)*failed, std::logic_error);
  EXPECT_THROW((void)failed->number, std::logic_error);
  EXPECT_THROW(Result<>(failed.error()).value(), std::logic_error);
}

}  // namespace
}  // namespace witan
