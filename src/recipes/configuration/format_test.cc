#include "recipes/configuration/format.h"

#include <gtest/gtest.h>

#include <string>

namespace witan::configuration::format_test {

TEST(ConfigurationFormat, RecordsAreThoseOfTheFormatPage) {
  const VersionId id = VersionId::of(7, "123456789");
  const History history{.last = 8, .versions = {{.id = id, .size = 9, .time = {5}, .author = "a@b", .restores = 3}}};
  EXPECT_EQ(encode(history), R"({"format":1,"last":8,"versions":[{"version":7,"crc32c":3808858755,"size":9,)"
                             R"("time_ms":5,"author":"a@b","restores":3}]})");
  EXPECT_EQ(*decode_history(encode(history)), history);
  const Offer offer{.id = id, .last_canary = "0f-1", .chosen_at = 40, .confirm = true};
  EXPECT_EQ(encode(offer),
            R"({"format":1,"version":7,"crc32c":3808858755,"last_canary":"0f-1","chosen_at":40,"confirm":true})");
  EXPECT_EQ(*decode_offer(encode(offer)), offer);
  const Report report{.name = "p", .uses = VersionId(), .busy = true, .problem = Problem{id, "no"}};
  EXPECT_EQ(encode(report), R"({"format":1,"name":"p","uses":{"version":0,"crc32c":0},)"
                            R"("problem":{"version":7,"crc32c":3808858755,"reason":"no"},"busy":true})");
  EXPECT_EQ(*decode_report(encode(report)), report);
  EXPECT_EQ(Keys::of("/c//")->version(7), "/c/versions/0000000007");
}

TEST(ConfigurationFormat, WrongRecordsAreRejected) {
  for (const char* text :
       {"", "7", "[]", "{}", R"({"format":2})", R"({"format":1,"last":"x","version":-1,"busy":3})"}) {
    EXPECT_FALSE(decode_history(text)) << text;
    EXPECT_FALSE(decode_offer(text)) << text;
    EXPECT_FALSE(decode_report(text)) << text;
  }
  EXPECT_FALSE(decode_history(R"({"format":1,"last":2,"versions":[{"version":1},{"version":2}]})"));
  EXPECT_FALSE(decode_history(R"({"format":1,"last":2,"versions":[{"version":3}]})"));
  EXPECT_FALSE(decode_history(R"({"format":1,"last":18446744073709551615})"));
  EXPECT_TRUE(decode_report(R"({"format":1,"later":"field"})"));
  EXPECT_FALSE(Keys::of("//"));
  EXPECT_FALSE(Keys::of(std::string(kMaxNameBytes + 1, 'n')));
}

TEST(ConfigurationFormat, LongestRecordsStayReadable) {
  const std::string escaped(100'000, '\x01');
  History history{.last = kMaxNumber};
  for (size_t i = 0; i < kKeptVersions; ++i) {
    history.versions.push_back({.id = {kMaxNumber - static_cast<int64_t>(i), 1}, .author = escaped, .note = escaped});
  }
  EXPECT_EQ(decode_history(encode(history))->versions.back().note.size(), kMaxLabelBytes);
  const Report report{.name = "\xff" + std::string(198, 'n') + "ä", .problem = Problem{{}, escaped}};
  EXPECT_EQ(decode_report(encode(report))->name, "?" + std::string(198, 'n'));
  EXPECT_EQ(decode_report(encode(report))->problem->reason.size(), kMaxReasonBytes);
}

TEST(ConfigurationFormat, DamagedOrForeignCacheFileIsRejected) {
  const Keys keys = *Keys::of("/c");
  const std::string bytes("a\n\0b", 4);
  const std::string file = encode_cache_file(keys, {VersionId::of(3, bytes), bytes});
  EXPECT_EQ(decode_cache_file(keys, file)->bytes, bytes);
  EXPECT_EQ(decode_cache_file(keys, file)->id.number, 3);
  EXPECT_FALSE(decode_cache_file(*Keys::of("/other"), file));
  for (size_t size = 0; size < file.size(); ++size) EXPECT_FALSE(decode_cache_file(keys, file.substr(0, size))) << size;
  EXPECT_FALSE(decode_cache_file(keys, file + "x"));
  EXPECT_FALSE(decode_cache_file(keys, file.substr(0, file.size() - 1) + "c"));
}

}  // namespace witan::configuration::format_test
