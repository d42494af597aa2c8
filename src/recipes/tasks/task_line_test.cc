#include "recipes/tasks/task_line.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace witan::tasks::task_line_test {

TEST(TaskLine, ReplacesOnlyTheSettingsThatItNames) {
  const Submission flags{.id = "x-1", .policy = {.priority = 4, .tags = {"gpu"}}};
  const Submission plain = parse_task_line(R"({"data":"a\nb"})", flags).value();
  EXPECT_EQ(plain.id, "x-1");
  EXPECT_EQ(plain.data, "a\nb");
  EXPECT_EQ(plain.policy, flags.policy);

  const char* line = R"({"id":"a","data_base64":"/w==","priority":-2,"tags":[],"after":["b"],"delay":"1m",)"
                     R"("max_attempts":7,"timeout":"2s","backoff":"0s","retention":"9s"})";
  const Submission full = parse_task_line(line, flags).value();
  EXPECT_EQ(full.id, "a");
  EXPECT_EQ(full.data, "\xff");
  EXPECT_EQ(full.after, std::vector<std::string>{"b"});
  EXPECT_EQ(full.delay, seconds(60));
  EXPECT_EQ(full.policy, (Policy{-2, {}, 7, seconds(2), seconds(0), seconds(9)}));
}

TEST(TaskLine, RejectsUnknownFieldsAndGuesses) {
  for (const char* line :
       {"text", "[]", "{", R"({"prio":1})", R"({"priority":1.5})", R"({"delay":5})", R"({"data":{}})",
        R"({"data":"a","data_base64":"YQ=="})", R"({"data_base64":"*"})", "{\"data\":\"\xff\"}"}) {
    EXPECT_FALSE(parse_task_line(line, {})) << line;
  }
}

}  // namespace witan::tasks::task_line_test
