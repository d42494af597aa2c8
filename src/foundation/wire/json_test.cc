#include "foundation/wire/json.h"

#include <gtest/gtest.h>

#include "foundation/wire/lossy_json.h"

namespace witan::wire {
namespace {

TEST(Json, NamesOfFieldsIgnoreCaseAndUnderscores) {
  const JsonDocument document(R"({"service_id": "a", "PORT": 80, "Tags": null})", JsonDocument::UnknownFields::Refuse);
  EXPECT_EQ(document.root()["ServiceID"].text(), "a");
  EXPECT_EQ(document.root()["Port"].number<uint16_t>(), 80);
  EXPECT_EQ(document.check().error().message, "json: unknown field \"Tags\"");
  EXPECT_TRUE(document.root()["Tags"].texts().empty());
  EXPECT_TRUE(document.check());
}

TEST(Json, WrongValueReadsAsTheFallbackAndFailsTheCheck) {
  for (const std::string text : {R"({"a":65536})", R"({"a":-1})", R"({"a":1.5})", R"({"a":"1"})", "[]", "{", ""}) {
    const JsonDocument document(text);
    EXPECT_EQ(document.root()["a"].number<uint16_t>(7), 7) << text;
    EXPECT_FALSE(document.check()) << text;
  }
  EXPECT_FALSE(JsonDocument(std::string(100'000, '[') + std::string(100'000, ']')).check());
}

TEST(Json, WriterEscapesAndIndentsAsGoDoes) {
  JsonWriter out;
  out.open('{').field("a", "<\"{\xff:").optional("b", 0).field("c", Texts()).field("d", Texts{"x"}).close('}');
  const std::string text = out.take();
  EXPECT_EQ(text, R"({"a":"\u003c\"{\ufffd:","c":[],"d":["x"]})");
  size_t depth = 0;
  EXPECT_EQ(indent_json(R"({"a":"\",","c":[],"d":[1]})", depth),
            "{\n    \"a\": \"\\\",\",\n    \"c\": [],\n    \"d\": [\n        1\n    ]\n}");
}

TEST(Json, DurationsHaveTheSyntaxOfGo) {
  for (const auto* text : {"0s", "250ms", "1.5s", "1m0s", "1m30.05s", "24h0m0s"}) {
    EXPECT_EQ(duration_text(parse_duration(text).value()), text);
  }
  EXPECT_EQ(parse_duration("1.5h"), seconds(5400));
  for (const auto* text : {"", "5", "-1s", "1d", "inf", "9999999h"}) EXPECT_FALSE(parse_duration(text)) << text;
}

TEST(Json, BadCharactersAreRejectedWithTheCause) {
  EXPECT_EQ(JsonDocument("[\n\"\xe4t\"]").check().error().message,
            "invalid JSON: line 2 is not valid UTF-8: save the file as UTF-8");
  EXPECT_TRUE(JsonDocument("\xef\xbb\xbf{}").check().error().message.contains("byte order mark"));
  EXPECT_FALSE(JsonDocument(R"(["\ud83d"])").check());
}

TEST(Json, BadCharactersOfLossyJsonAreReplacedAsInGo) {
  const JsonDocument document(with_valid_characters("[\"\xe4t\", \"\\uD83D\\ud83d\\ude00\\udc00\", \"\\\\ud83d\"]"));
  EXPECT_EQ(document.root().texts(), (Texts{"\uFFFDt", "\uFFFD\U0001F600\uFFFD", "\\ud83d"}));
  EXPECT_TRUE(document.check());
  for (const char* bad : {"[\xe4]", "\"\xe4", "\"\\\xe4\"", "\"\\ud8\""})
    EXPECT_FALSE(JsonDocument(with_valid_characters(bad)).check()) << bad;
}

}  // namespace
}  // namespace witan::wire
