#include <gtest/gtest.h>

#include <set>
#include <string>

#include "foundation/base/blob.h"
#include "foundation/base/chain.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"
#include "foundation/base/digest.h"
#include "foundation/base/rng.h"
#include "foundation/base/strong.h"

namespace witan {
namespace {

TEST(Blob, NullAndEmptyDiffer) {
  EXPECT_TRUE(Blob().is_null());
  EXPECT_FALSE(Blob("").is_null());
  EXPECT_FALSE(Blob() == Blob(""));
  EXPECT_EQ(Blob().view(), "");
}

TEST(Blob, CopiesShareTheBufferAndOutliveTheOriginal) {
  Blob copy;
  const char* address = nullptr;
  {
    const Blob first("hello");
    address = first.data();
    copy = first;
  }
  EXPECT_EQ(copy.view(), "hello");
  EXPECT_EQ(copy.data(), address);
}

TEST(BlobDeathTest, ASharedBufferIsImmutable) {
  Blob blob = Blob::uninitialized(3);
  blob.mutable_data()[0] = 'x';
  const Blob other = blob;
  EXPECT_DEATH(blob.mutable_data(), "immutable");
}

TEST(Chain, BytesKeepTheirOrder) {
  Chain chain;
  const Blob big(std::string(4000, 'b'));
  std::string expected = "head";
  chain.append("he");
  chain.append("ad");
  chain.append(big);
  chain.append(big, big.view().substr(10, 100));
  Chain tail;
  tail.append(big);
  tail.append("tail");
  tail.consume(1);
  chain.append(std::move(tail));
  expected += std::string(4000 + 100 + 3999, 'b') + "tail";
  EXPECT_EQ(chain.flatten(), expected);
  std::vector<std::string_view> pieces;
  chain.peek(pieces, 8);
  EXPECT_EQ(pieces[1].data(), big.data()) << "a large piece is shared, not copied";
  while (!expected.empty()) {
    const size_t n = std::min<size_t>(expected.size(), 777);
    chain.consume(n);
    expected.erase(0, n);
    EXPECT_EQ(chain.flatten(), expected);
  }
  chain.append("again");
  EXPECT_EQ(chain.flatten(), "again");
}

TEST(Chain, MoveFrontSharesLargePieces) {
  Chain from;
  const Blob big(std::string(4000, 'b'));
  from.append("head");
  from.append(big);
  from.append("tail");
  const std::string expected = from.flatten();
  Chain to;
  to.append("x");
  from.move_front(2, to);
  from.move_front(3000, to);
  EXPECT_EQ(to.flatten(), "x" + expected.substr(0, 3002));
  EXPECT_EQ(from.flatten(), expected.substr(3002));
  std::vector<std::string_view> pieces;
  to.peek(pieces, 8);
  EXPECT_EQ(pieces.back().data(), big.data());
  from.move_front(from.size(), to);
  EXPECT_TRUE(from.empty());
  EXPECT_EQ(to.flatten(), "x" + expected);
}

TEST(Chain, BytesKeepTheirOrderWhenTheChainNeverBecomesEmpty) {
  Chain chain;
  const Blob big(std::string(1000, 'b'));
  std::string expected;
  for (int i = 0; i < 500; ++i) {
    chain.append(fmt::format("{:04}", i));
    chain.append(big);
    expected += fmt::format("{:04}", i) + std::string(1000, 'b');
    if (i % 7 == 0) continue;
    chain.consume(1003);
    expected.erase(0, 1003);
    ASSERT_EQ(chain.size(), expected.size());
  }
  EXPECT_EQ(chain.flatten(), expected);
}

TEST(Chain, AppendMovesLongStrings) {
  Chain whole;
  whole.append("short");
  Chain other;
  other.append(std::string(8000, 'y'));
  std::vector<std::string_view> pieces;
  other.peek(pieces, 1);
  const char* address = pieces[0].data();
  whole.append(std::move(other));
  whole.peek(pieces, 8);
  EXPECT_EQ(pieces.back().data(), address);
  EXPECT_EQ(whole.flatten(), "short" + std::string(8000, 'y'));
  whole.append("z");
  EXPECT_EQ(whole.size(), 8006u);
}

TEST(Chain, AppendingAChainKeepsTheOrderOfItsPieces) {
  const Blob big(std::string(1000, 'b'));
  for (const size_t pieces : {3, 200}) {
    Chain other;
    std::string expected = "short";
    for (size_t i = 0; i < pieces; ++i) {
      other.append("x");
      other.append(big);
      expected += "x" + std::string(big.view());
    }
    Chain whole;
    whole.append("0short");
    whole.consume(1);
    whole.append(std::move(other));
    whole.append("end");
    EXPECT_EQ(whole.size(), expected.size() + 3);
    EXPECT_EQ(whole.flatten(), expected + "end");
  }
}

// Otherwise a small append to a hundred megabytes would copy all of them.
TEST(Chain, SmallAppendsDoNotExtendALongPiece) {
  Chain chain;
  const std::string piece(1000, 'p');
  std::string expected;
  for (int i = 0; i < 300; ++i) {
    chain.append(piece);
    expected += piece;
  }
  std::vector<std::string_view> pieces;
  chain.peek(pieces, 100);
  EXPECT_GE(pieces.size(), 4U);
  EXPECT_EQ(chain.flatten(), expected);
}

TEST(Check, PrintsLocationConditionAndMessage) {
  EXPECT_DEATH(CHECK(1 + 1 == 3, "sum of {}", 2), "base_test.cc.*1 \\+ 1 == 3: sum of 2");
}

TEST(Crc32c, MatchesKnownVectorsWholeAndInPieces) {
  EXPECT_EQ(crc32c("123456789"), 0xE3069283u);
  EXPECT_EQ(crc32c(std::string(32, '\0')), 0x8A9136AAu);  // RFC 3720 B.4
  EXPECT_EQ(crc32c("6789", crc32c("12345")), crc32c("123456789"));
}

std::string hex(std::span<const unsigned char> bytes) {
  std::string out;
  for (const unsigned char b : bytes) out += fmt::format("{:02x}", b);
  return out;
}

TEST(Digest, MatchesKnownVectors) {  // FIPS 180-4 examples
  EXPECT_EQ(hex(sha1("abc")), "a9993e364706816aba3e25717850c26c9cd0d89d");
  EXPECT_EQ(hex(md5("abc").value()), "900150983cd24fb0d6963f7d28e17f72");  // RFC 1321 A.5
  Sha256 sha;
  sha.update("a");
  sha.update("bc");
  EXPECT_EQ(hex(sha.finish()), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

TEST(Rng, EqualSeedsProduceEqualSequences) {
  Rng a(42);
  Rng b(42);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(a.next(), b.next());
  // Pinned, because a change of the sequence changes the meaning of every recorded seed.
  EXPECT_EQ(Rng(0).next(), 0x99ec5f36cb75f2b4u);
}

TEST(Rng, BetweenIncludesBothBounds) {
  Rng rng(1);
  std::set<int64_t> seen;
  for (int i = 0; i < 500; ++i) seen.insert(rng.between(-2, 2));
  EXPECT_EQ(seen, (std::set<int64_t>{-2, -1, 0, 1, 2}));
  EXPECT_EQ(rng.below(1), 0u);
}

TEST(Rng, ForkLeavesTheParentUnchanged) {
  Rng a(7);
  Rng b(7);
  Rng child = a.fork("disk");
  child.next();
  EXPECT_EQ(a.next(), b.next());
  EXPECT_NE(Rng(7).fork("disk").next(), Rng(7).fork("network").next());
}

TEST(Coding, FieldsSurviveARoundTrip) {
  std::string out;
  FieldWriter w(out);
  w.uint(1, 300);
  w.sint(2, -5);
  w.bytes(3, "key");
  w.uint(4, 0);
  w.message(5, [](FieldWriter& inner) { inner.bytes(1, std::string(200, 'x')); });
  w.fixed64(6, 77);

  FieldReader r(out);
  ASSERT_TRUE(r.next());
  EXPECT_EQ(r.uint(), 300u);
  ASSERT_TRUE(r.next());
  EXPECT_EQ(r.sint(), -5);
  ASSERT_TRUE(r.next());
  EXPECT_EQ(r.bytes(), "key");
  ASSERT_TRUE(r.next());
  EXPECT_EQ(r.field(), 5u);
  FieldReader inner(r.bytes());
  ASSERT_TRUE(inner.next());
  EXPECT_EQ(inner.bytes().size(), 200u);
  ASSERT_TRUE(r.next());
  EXPECT_EQ(r.fixed64(), 77u);
  EXPECT_FALSE(r.next());
  EXPECT_TRUE(r.ok());
}

TEST(Coding, NestedMessagesOfEverySizeHaveTheirLengthAsPrefix) {
  for (const size_t size : {0, 1, 100, 123, 124, 125, 126, 127, 128, 130, 16380, 16383, 16384, 20000, 3000000}) {
    const std::string text(size, 'x');
    std::string out = "before";
    FieldWriter(out).message(3, [&](FieldWriter& outer) {
      outer.uint(1, 7);
      outer.message(2, [&](FieldWriter& inner) { inner.bytes(1, text); });
      outer.uint(3, 9);
    });
    out += "after";
    std::string inner;
    FieldWriter(inner).bytes(1, text);
    std::string outer;
    FieldWriter w(outer);
    w.uint(1, 7);
    w.bytes_always(2, inner);
    w.uint(3, 9);
    std::string expected = "before";
    FieldWriter(expected).bytes_always(3, outer);
    EXPECT_TRUE(out == expected + "after") << size;
  }
}

TEST(Coding, VarintsOfEveryLengthSurviveARoundTrip) {
  for (int bits = 0; bits <= 64; ++bits) {
    for (const int64_t off : {-1, 0, 1}) {
      const uint64_t v = (bits == 64 ? 0 : uint64_t{1} << bits) + static_cast<uint64_t>(off);
      std::string out;
      put_varint(out, v);
      EXPECT_EQ(out.size(), varint_size(v));
      ByteReader r(out);
      EXPECT_EQ(r.varint(), v);
      EXPECT_TRUE(r.done());
      for (size_t cut = 0; cut < out.size(); ++cut) {
        ByteReader damaged(std::string_view(out).substr(0, cut));
        damaged.varint();
        EXPECT_FALSE(damaged.ok());
      }
    }
  }
}

TEST(Coding, DamagedMessagesAreNotOk) {
  std::string out;
  FieldWriter(out).bytes(3, "value");
  for (size_t cut = 1; cut < out.size(); ++cut) {
    FieldReader r(std::string_view(out).substr(0, cut));
    while (r.next()) {
    }
    EXPECT_FALSE(r.ok()) << cut;
  }
  FieldReader zero_field(std::string_view("\0\1", 2));
  EXPECT_FALSE(zero_field.next());
  EXPECT_FALSE(zero_field.ok());
  FieldReader long_varint("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02");
  EXPECT_FALSE(long_varint.next());
}

TEST(Coding, ReadingAValueAsAnotherTypeIsNotOk) {
  std::string out;
  FieldWriter(out).uint(1, 5);
  FieldReader r(out);
  ASSERT_TRUE(r.next());
  EXPECT_EQ(r.bytes(), "");
  EXPECT_FALSE(r.ok());
}

TEST(Coding, ByteReaderNeverReadsPastTheEnd) {
  std::string out;
  put_fixed32(out, 7);
  put_varint(out, 1 << 20);
  ByteReader r(out);
  EXPECT_EQ(r.fixed32(), 7u);
  EXPECT_EQ(r.sized_bytes(), "");
  EXPECT_FALSE(r.ok());
  EXPECT_EQ(r.fixed64(), 0u);
}

struct ApplesTag;
using Apples = Strong<ApplesTag>;

TEST(Strong, SupportsCounterArithmeticAndFormatting) {
  Apples a(3);
  ++a;
  EXPECT_EQ(a, Apples(4));
  EXPECT_EQ(a + 2 - a, 2u);
  EXPECT_EQ(fmt::format("{}", a), "4");
}

}  // namespace
}  // namespace witan
