#include "foundation/base/message_codec.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "foundation/base/member_id.h"

namespace witan {
namespace {

enum class Color : uint8_t { None = 0, Red = 1, Blue = 2 };

struct Wheel {
  int64_t size = 7;  // not the value of an absent field
  std::string_view maker;
};
struct Car {
  MemberId id;
  bool fast = false;
  Color color = Color::Red;
  std::string name;
  Wheel spare;
  std::vector<Wheel> wheels;
  std::vector<uint32_t> gears;
  std::optional<uint64_t> speed;
  Blob cargo;
  uint64_t serial = 0;
  std::optional<uint64_t> plate;
};
struct Train {
  std::vector<Train> coaches;
};
struct Empty {};
struct Ride {
  int64_t number = 0;
  std::variant<Wheel, Empty, Train> in;
};

struct StrictFormat : MessageFormat {
  static constexpr bool kSkipUnknownFields = false;
  static constexpr size_t kMaxElements = 4;
  static constexpr size_t kMaxDepth = 3;
  using Recursive = Train;

  static void fields(auto& v, Is<Wheel> auto& m) {
    v.field(1, m.size);
    v.field(2, m.maker);
  }
  static void fields(auto& v, Is<Car> auto& m) {
    v.field(1, m.id);
    v.field(2, m.fast);
    v.field(3, m.color, Color::Blue);
    v.field(4, m.name);
    v.field(5, m.spare);
    v.field(6, m.wheels);
    v.field(7, m.gears);
    v.field(8, m.speed);
    v.field(9, m.cargo);
    v.fixed64(10, m.serial);
    v.fixed64(11, m.plate);
  }
  static void fields(auto& v, Is<Train> auto& m) { v.field(1, m.coaches); }
  static void fields(auto&, Is<Empty> auto&) {}
  static void fields(auto& v, Is<Ride> auto& m) {
    v.field(1, m.number);
    v.one_of(16, m.in);
  }

  using MessageFormat::valid;
  static bool valid(const Wheel& m) { return m.size >= 0; }
};
using Strict = MessageCodec<StrictFormat>;

struct TolerantFormat : StrictFormat {
  static constexpr bool kSkipUnknownFields = true;
};
using Tolerant = MessageCodec<TolerantFormat>;

template <class Write>
std::string written(Write&& write) {
  std::string out;
  FieldWriter w(out);
  write(w);
  return out;
}

// The bytes of a Car with two wheels, written field by field.
std::string car_bytes() {
  return written([](FieldWriter& w) {
    w.uint(1, 300);
    w.uint(2, 1);
    w.uint(3, 2);
    w.bytes(4, "ant");
    w.message(5, [](FieldWriter& m) { m.uint(1, 16); });
    w.message(6, [](FieldWriter& m) { m.bytes(2, std::string(200, 'm')); });
    w.message(6, [](FieldWriter&) {});
    w.uint_always(7, 0);
    w.uint_always(7, 5);
    w.uint_always(8, 0);
    w.bytes_always(9, "");
    w.fixed64(10, 0);
    w.fixed64(11, 4);
  });
}

TEST(MessageCodec, EncodesTheDescribedFields) {
  const std::string maker(200, 'm');
  Car car{.id = MemberId(300), .fast = true, .color = Color::Blue, .name = "ant", .spare = {.size = 16}};
  car.wheels = {{.size = 0, .maker = maker}, {.size = 0}};
  car.gears = {0, 5};
  car.speed = 0;
  car.cargo = Blob("");
  car.plate = 4;
  EXPECT_EQ(Strict::encode(car).view(), car_bytes());
  EXPECT_EQ(Strict::encode(car, 3).view().substr(3), car_bytes());
}

TEST(MessageCodec, DecodesTheDescribedFields) {
  const std::string bytes = car_bytes();
  Car car;
  ASSERT_TRUE(Strict::decode(bytes, car));
  EXPECT_EQ(car.id, MemberId(300));
  EXPECT_TRUE(car.fast);
  EXPECT_EQ(car.color, Color::Blue);
  EXPECT_EQ(car.name, "ant");
  EXPECT_EQ(car.spare.size, 16);
  ASSERT_EQ(car.wheels.size(), 2u);
  EXPECT_EQ(car.wheels[0].maker.size(), 200u);
  EXPECT_EQ(car.gears, (std::vector<uint32_t>{0, 5}));
  EXPECT_EQ(car.speed, 0u);
  EXPECT_FALSE(car.cargo.is_null());
  EXPECT_EQ(car.plate, 4u);
}

TEST(MessageCodec, AbsentNumbersAreZeroWhateverTheirDefault) {
  Car car;
  ASSERT_TRUE(Strict::decode("", car));
  EXPECT_EQ(car.color, Color::None);
  EXPECT_EQ(car.spare.size, 0);
  EXPECT_FALSE(car.speed.has_value());
  EXPECT_TRUE(car.cargo.is_null());
  const std::string bytes = car_bytes();
  ASSERT_TRUE(Strict::decode(bytes, car));
  EXPECT_EQ(car.wheels[1].size, 0);
}

TEST(MessageCodec, TruncatedMessagesAndWrongTypesAreRejected) {
  const std::string bytes = car_bytes();
  size_t accepted = 0;
  for (size_t n = 0; n < bytes.size(); ++n) {
    Car car;
    accepted += Tolerant::decode(std::string_view(bytes).substr(0, n), car) ? 1 : 0;
  }
  EXPECT_EQ(accepted, 13u) << "the empty message, and those that end after one of the first 12 fields";
  Car car;
  EXPECT_FALSE(Tolerant::decode(written([](FieldWriter& w) { w.bytes(1, "300"); }), car));
  EXPECT_FALSE(Tolerant::decode(written([](FieldWriter& w) { w.uint(6, 1); }), car));
  EXPECT_FALSE(Tolerant::decode(written([](FieldWriter& w) { w.uint(10, 1); }), car));
}

TEST(MessageCodec, UnknownFieldsAreSkippedOrRejected) {
  const std::string bytes = written([](FieldWriter& w) { w.uint(12, 1), w.uint(1, 5); });
  Car car;
  EXPECT_FALSE(Strict::decode(bytes, car));
  EXPECT_TRUE(Tolerant::decode(bytes, car));
  EXPECT_EQ(car.id, MemberId(5));
}

TEST(MessageCodec, LargeEnumeratorsAndInvalidMessagesAreRejected) {
  Car car;
  EXPECT_FALSE(Tolerant::decode(written([](FieldWriter& w) { w.uint(3, 3); }), car));
  EXPECT_FALSE(Tolerant::decode(written([](FieldWriter& w) { w.uint(3, 256); }), car));
  const auto negative = [](FieldWriter& m) { m.sint(1, -1); };
  EXPECT_FALSE(Tolerant::decode(written([&](FieldWriter& w) { w.message(5, negative); }), car));
  EXPECT_FALSE(Tolerant::decode(written([&](FieldWriter& w) { w.message(6, negative); }), car));
}

TEST(MessageCodec, ASecondOccurrenceOfAMessageIsMerged) {
  const std::string bytes = written([](FieldWriter& w) {
    w.message(5, [](FieldWriter& m) { m.uint(1, 3); });
    w.message(5, [](FieldWriter& m) { m.bytes(2, "x"); });
  });
  Car car;
  ASSERT_TRUE(Strict::decode(bytes, car));
  EXPECT_EQ(car.spare.size, 3);
  EXPECT_EQ(car.spare.maker, "x");
}

TEST(MessageCodec, ExactlyOneAlternativeIsRequired) {
  Ride ride{.number = 5, .in = Empty{}};
  const std::string bytes(Strict::encode(ride).view());
  EXPECT_EQ(bytes, written([](FieldWriter& w) { w.uint(1, 5), w.bytes_always(17, ""); }));
  ride.in = Wheel{};
  ASSERT_TRUE(Strict::decode(bytes, ride));
  EXPECT_EQ(ride.in.index(), 1u);
  EXPECT_FALSE(Strict::decode("", ride));
  EXPECT_FALSE(Strict::decode(written([](FieldWriter& w) { w.uint(1, 5); }), ride));
  EXPECT_FALSE(Strict::decode(bytes + written([](FieldWriter& w) { w.bytes_always(17, ""); }), ride));
  EXPECT_FALSE(Strict::decode(written([](FieldWriter& w) { w.bytes_always(19, ""); }), ride));
}

TEST(MessageCodec, DepthAndElementsAreLimited) {
  const auto trains = [](size_t depth) {
    std::string bytes;
    for (size_t i = 1; i < depth; ++i) bytes = written([&](FieldWriter& w) { w.bytes_always(1, bytes); });
    return bytes;
  };
  Train train;
  EXPECT_TRUE(Strict::decode(trains(3), train));
  EXPECT_EQ(train.coaches.at(0).coaches.size(), 1u);
  EXPECT_FALSE(Strict::decode(trains(4), train));
  Car car;
  const auto gears = [](uint32_t n) {
    return written([n](FieldWriter& w) {
      for (uint32_t i = 0; i < n; ++i) w.uint_always(7, i);
    });
  };
  EXPECT_TRUE(Strict::decode(gears(4), car));
  EXPECT_FALSE(Strict::decode(gears(5), car));
}

}  // namespace
}  // namespace witan
