#include "program/settings/document.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/wire/hcl.h"

namespace witan::config {
namespace {

// Returns the document as JSON, or its error.
std::string converted(std::string_view text, Syntax syntax = Syntax::Hcl) {
  const Result<Document> document = Document::parse("f", text, syntax);
  return document ? json_of({.kind = Value::Kind::Object, .children = document->entries()}) : document.error().message;
}

TEST(Document, TextWithoutSettingsIsEmpty) {
  for (const Syntax syntax : {Syntax::Hcl, Syntax::Json}) {
    for (const char* text : {"", " \n", "# a", "// a\n/* b\n * c */\n", "{}"}) EXPECT_EQ(converted(text, syntax), "{}");
  }
}

TEST(Document, HclHasNumbersInThreeBases) {
  EXPECT_EQ(converted("a = [0, -1, 010, 0x1F, 1.5, 1e3, .5, true, false,]"),
            R"({"a":[0,-1,8,31,1.5,1000,0.5,true,false]})");
}

TEST(Document, HclDecodesEscapesOutsideOfInterpolations) {
  EXPECT_EQ(converted(R"(a = "\x41\101\u00e4\U0001F600\\\" # /* ")"), R"({"a":"AAä😀\\\" # /* "})");
  EXPECT_EQ(converted(R"(a = "${f("\d", {})} $x")"), R"({"a":"${f(\"\\d\", {})} $x"})");
}

TEST(Document, HeredocEndsAtItsMarker) {
  EXPECT_EQ(converted("a = <<EOF\n x\\n\nEOFX\nEOF\nb = [<<E\nE\n]"), converted(R"(a = " x\\n\nEOFX\n" b = [""])"));
  EXPECT_EQ(converted("a = <<-EOF\n  x\n   y\n  EOF"), converted(R"(a = "x\n y\n")"));
  EXPECT_EQ(converted("a = <<-EOF\n x\n   y\n  EOF"), converted(R"(a = " x\n   y\n")"));
}

TEST(Document, BlocksAreJoinedAndDefinitionsAreListed) {
  EXPECT_EQ(converted(R"(a "b" c { x = 1, } a = { b { y = 2 } } a = [{ "z z" = 3 }])"),
            R"({"a":{"b":{"c":{"x":1},"y":2},"z z":3}})");
  EXPECT_EQ(converted("a = [1] a = [2] b = 1 b = 2"), R"({"a":[1,2],"b":2})");
  EXPECT_EQ(converted("service { a = 1 } service = [{ a = 2 }, { check {} check {} }]"),
            R"({"service":[{"a":1},{"a":2},{"check":[{},{}]}]})");
}

TEST(Document, JsonKeepsItsOwnRules) {
  EXPECT_EQ(converted(R"({"\u0061":["${", "\/\\", null, -1e+3], "b":{"x":1}, "b":[{"y":2}]})"),
            R"({"a":["${","\/\\",null,-1e+3],"b":{"y":2}})");
  EXPECT_THAT(converted("\na = 1", Syntax::Json), ::testing::HasSubstr("in line 2"));
  EXPECT_EQ(converted("\n[]", Syntax::Json), "f, line 2: expected a JSON object");
}

TEST(Document, SyntaxErrorsNameLineAndCause) {
  const std::pair<std::string, std::string> cases[] = {
      {"a = web", "double quotes"},
      {"a = 'web'", "double quotes"},
      {"a: 1", "= or {"},
      {"a \"b\"\n\n", "expected ="},
      {"a b = 1", "expected ="},
      {"a = \"b\nc\"", "closing quote"},
      {"a = \"\\d\"", "an escape"},
      {"a = \"\\x4\"", "an escape"},
      {"a = \"${\"", "has no }"},
      {"a {\nb = 1\n", "has no }"},
      {"a = [1\n", "has no ]"},
      {"a = [1 2]", ", or ]"},
      {"}", "a key"},
      {"1 = 2", "a key"},
      {"/* a\n", "has no */"},
      {"a = <<E\nb\n", "no line E"},
      {"a = <<E b", "new line"},
      {"a = 09", "a value"},
      {"a = 1e999", "a value"},
      {"a =", "end of the file"},
      {"a = " + std::string(99, '['), "deeper than 32"},
  };
  for (const auto& [text, cause] : cases) {
    EXPECT_THAT(converted("/*\n*/ x = <<E\nE\n" + text),
                ::testing::AllOf(::testing::StartsWith("f, line 4: "), ::testing::HasSubstr(cause)))
        << text;
  }
}

TEST(Document, LabelsAndValuesAreLimited) {
  std::string labels;
  for (int i = 0; i < 100'000; ++i) labels += "a ";
  EXPECT_THAT(converted(labels + "{}"), ::testing::HasSubstr("deeper than 32"));
  std::string list = "a = [";
  for (size_t i = 0; i < wire::hcl::kMaxValues; ++i) list += "1,";
  EXPECT_THAT(converted(list + "]"), ::testing::HasSubstr("at most 1000000 values"));
}

}  // namespace
}  // namespace witan::config
