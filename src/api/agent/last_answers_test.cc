#include "api/agent/last_answers.h"

#include <gtest/gtest.h>

#include "foundation/base/coding.h"
#include "foundation/env/testing/memory_disk.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::agent {
namespace {

struct KeptAnswers : ::testing::Test {
  env::testing::TestLoop loop;
  env::testing::TestProcess process{loop.scheduler};
  env::testing::MemoryDisk disk;
  LastAnswers answers{{loop, process.worker, disk, "/a"}, {}};
};

TEST_F(KeptAnswers, EmptyAnswersDisplaceNoOther) {
  answers.put("web", {.body = Blob("1")}, LastAnswers::Worth::Full);
  for (size_t i = 0; i < 2 * LastAnswers::kMaxAnswers; ++i)
    answers.put(std::to_string(i), {}, LastAnswers::Worth::Empty);
  EXPECT_NE(answers.find("web"), nullptr);
  EXPECT_EQ(answers.size(), LastAnswers::kMaxAnswers);
}

TEST_F(KeptAnswers, StoredAnswerWhoseTypeFitsIntoNoHeaderIsIgnored) {
  for (int byte = 0; byte < 256; ++byte) {
    std::string head;
    put_fixed32(head, 200);
    head += std::string(16, '\0') + "text" + static_cast<char>(byte);
    disk.put("/a/agent-answers", encode_records({{"key", Blob(head)}, {"", Blob("body")}}));
    const LastAnswers loaded({loop, process.worker, disk, "/a"}, {});
    EXPECT_EQ(loaded.size(), byte >= ' ' && byte <= '~' ? 1U : 0U) << byte;
  }
}

TEST_F(KeptAnswers, LeastRecentlyUsedAnswerIsDroppedAtTheLimitOfBytes) {
  const Blob large(std::string(LastAnswers::kMaxBytesOfOne - 1, 'x'));
  for (const char* key : {"a", "b", "c", "d"}) answers.put(key, {.body = large}, LastAnswers::Worth::Full);
  answers.find("a");
  answers.put("e", {.body = large}, LastAnswers::Worth::Full);
  EXPECT_NE(answers.find("a"), nullptr);
  EXPECT_EQ(answers.find("b"), nullptr);
}

TEST_F(KeptAnswers, AnswerThatIsTooLargeDropsItsOlderAnswer) {
  answers.put("a", {.body = Blob("old")}, LastAnswers::Worth::Full);
  answers.put("a", {.body = Blob(std::string(LastAnswers::kMaxBytesOfOne, 'x'))}, LastAnswers::Worth::Full);
  EXPECT_EQ(answers.find("a"), nullptr);
}

}  // namespace
}  // namespace witan::agent
