// Encodes and decodes messages in protobuf's wire format. Each message is described once, for both directions. The
// descriptions are members of a struct for the whole format:
//
//   struct PetFormat : MessageFormat {
//     static void fields(auto& v, Is<Pet> auto& m) {
//       v.field(1, m.name);
//       v.field(2, m.kind, PetKind::Dog);  // decoding fails for larger numbers
//     }
//   };
//   const Blob bytes = MessageCodec<PetFormat>::encode(pet);
//   if (!MessageCodec<PetFormat>::decode(bytes, pet)) return fail(...);
//
// The visitor `v` has these functions:
//   field(number, member)        a number, bool, enumeration, string or message; a vector of them is a repeated field
//   field(number, member, last)  an enumeration or number with a largest value
//   fixed64(number, member)      a number that always takes eight bytes
//   one_of(first, variant)       exactly one message; its field is `first` plus the index of the alternative
//   kReads                       true when decoding
// As in proto3, a zero and an empty string are omitted, but the elements of a vector and the value of an optional are
// not. A Blob is omitted if it is null. A nested message is always written.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "foundation/base/blob.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/strong.h"

namespace witan {

// Accepts an M, and a const M for encoding.
template <class T, class M>
concept Is = std::same_as<std::remove_const_t<T>, M>;

// The base of all formats: rules for decoding. A format redefines the rules that differ.
struct MessageFormat {
  static constexpr bool kSkipUnknownFields = true;
  static constexpr size_t kMaxElements = 0;  // of all vectors of a message together; 0: no limit
  using Recursive = void;                    // a message that can contain itself, at most Format::kMaxDepth deep

  // Whether the values of a decoded message fit together.
  static bool valid(const auto&) { return true; }
};

// ---- Types of fields ----------------------------------------------------------------------------

template <class T>
  requires(std::integral<T> || std::is_enum_v<T>)
constexpr uint64_t to_varint(T v) {
  return static_cast<uint64_t>(v);
}
template <class Tag, class Rep>
constexpr uint64_t to_varint(Strong<Tag, Rep> v) {
  return static_cast<uint64_t>(v.value);
}

template <class T>
concept VarintField = requires(T v) { to_varint(v); };
template <class T>
concept BytesField = Is<T, std::string_view> || Is<T, std::string> || Is<T, Blob>;

template <VarintField T>
constexpr T from_varint(uint64_t v) {
  if constexpr (requires { typename T::rep; }) {
    return T(static_cast<typename T::rep>(v));
  } else {
    return static_cast<T>(v);
  }
}

// ---- Encoding -----------------------------------------------------------------------------------
// A message is encoded in two passes, so that its bytes are written once, into a buffer of the exact size.

// First pass: computes the sizes.
class MessageSizer {
 public:
  void varint(uint32_t field, uint64_t v) { total_ += tag_size(field) + varint_size(v); }
  void fixed64(uint32_t field, uint64_t) { total_ += tag_size(field) + sizeof(uint64_t); }
  void bytes(uint32_t field, std::string_view v) { total_ += tag_size(field) + varint_size(v.size()) + v.size(); }
  template <class Body>
  void message(uint32_t field, Body&& body) {
    const size_t slot = lengths_.size();
    lengths_.push_back(0);
    const size_t before = total_;
    body();
    lengths_[slot] = total_ - before;
    total_ += tag_size(field) + varint_size(lengths_[slot]);
  }

  size_t total() const { return total_; }
  // Lengths of the nested messages, in the order of their beginnings.
  const std::vector<size_t>& lengths() const { return lengths_; }

 private:
  static constexpr size_t tag_size(uint32_t field) { return varint_size(uint64_t{field} << 3); }

  size_t total_ = 0;
  std::vector<size_t> lengths_;
};

// Second pass: writes the bytes.
class MessageEmitter {
 public:
  MessageEmitter(char* out, const std::vector<size_t>& lengths) : out_(out), lengths_(lengths) {}

  void varint(uint32_t field, uint64_t v) {
    tag(field, WireType::Varint);
    out_ = write_varint(out_, v);
  }
  void fixed64(uint32_t field, uint64_t v) {
    tag(field, WireType::Fixed64);
    set_fixed64(out_, v);
    out_ += sizeof v;
  }
  void bytes(uint32_t field, std::string_view v) {
    tag(field, WireType::Bytes);
    out_ = write_varint(out_, v.size());
    if (!v.empty()) std::memcpy(out_, v.data(), v.size());
    out_ += v.size();
  }
  template <class Body>
  void message(uint32_t field, Body&& body) {
    tag(field, WireType::Bytes);
    out_ = write_varint(out_, lengths_[next_++]);
    body();
  }
  const char* end() const { return out_; }

 private:
  void tag(uint32_t field, WireType type) {
    out_ = write_varint(out_, uint64_t{field} << 3 | static_cast<uint64_t>(type));
  }

  char* out_;
  const std::vector<size_t>& lengths_;
  size_t next_ = 0;
};

// Visits the fields of a message for one of the two passes.
template <class Format, class Sink>
class MessageWriter {
 public:
  static constexpr bool kReads = false;

  explicit MessageWriter(Sink& sink) : sink_(sink) {}

  template <class T>
  void field(uint32_t number, const T& v) {
    if (!omitted(v)) put(number, v);
  }
  void field(uint32_t number, const auto& v, auto /*last*/) { field(number, v); }
  template <class T>
  void field(uint32_t number, const std::vector<T>& elements) {
    for (const T& element : elements) put(number, element);
  }
  template <class T>
  void field(uint32_t number, const std::optional<T>& v) {
    if (v) put(number, *v);
  }
  void fixed64(uint32_t number, VarintField auto v) { sink_.fixed64(number, to_varint(v)); }
  template <class T>
  void fixed64(uint32_t number, const std::optional<T>& v) {
    if (v) fixed64(number, *v);
  }
  template <class... T>
  void one_of(uint32_t first, const std::variant<T...>& v) {
    std::visit([&](const auto& m) { put(first + static_cast<uint32_t>(v.index()), m); }, v);
  }

 private:
  template <class T>
  static bool omitted(const T& v) {
    if constexpr (VarintField<T>) {
      return to_varint(v) == 0;
    } else if constexpr (std::same_as<T, Blob>) {
      return v.is_null();
    } else if constexpr (BytesField<T>) {
      return v.empty();
    } else {
      return false;
    }
  }
  template <class T>
  void put(uint32_t number, const T& v) {
    if constexpr (VarintField<T>) {
      sink_.varint(number, to_varint(v));
    } else if constexpr (BytesField<T>) {
      sink_.bytes(number, v);
    } else {
      sink_.message(number, [&] { Format::fields(*this, v); });
    }
  }

  Sink& sink_;
};

// ---- Decoding -----------------------------------------------------------------------------------

// Sets the numbers of a new object to 0, because the encoder omits zeros. The struct may have other defaults.
template <class Format>
class NumberReset {
 public:
  static constexpr bool kReads = true;

  template <class T>
  void field(uint32_t, T& v) {
    if constexpr (VarintField<T>) {
      v = T{};
    } else if constexpr (!BytesField<T>) {
      Format::fields(*this, v);
    }
  }
  void field(uint32_t number, auto& v, auto /*last*/) { field(number, v); }
  template <class T>
  void field(uint32_t, std::vector<T>&) {}
  template <class T>
  void field(uint32_t, std::optional<T>&) {}
  void fixed64(uint32_t, auto& v) { v = {}; }
  void one_of(uint32_t, auto&) {}
};

// Reads a message in one pass over its bytes. The number of each field is compared with the described numbers, which
// are constants and few, so that the compiler can make a switch of the comparisons.
template <class Format>
class MessageReader {
 public:
  // Prepares a new object for read().
  template <class T>
  static T& reset(T& v) {
    NumberReset<Format>().field(0, v);
    return v;
  }

  // Reads fields into `m`. A second occurrence of a nested message is merged into the first one, as in protobuf.
  template <class M>
  bool read(std::string_view bytes, M& m) {
    constexpr bool kRecursive = std::same_as<M, typename Format::Recursive>;
    if constexpr (kRecursive) {
      if (++depth_ > Format::kMaxDepth) return false;
    }
    FieldReader in(bytes);
    if (!in.next() && !in.ok()) return false;
    Visitor visitor(*this, in);
    do {  // once for an empty message, too, so that one_of() notices that its alternative is missing
      visitor.next_field();
      Format::fields(visitor, m);
      if (!visitor.good()) return false;
    } while (in.next());
    if constexpr (kRecursive) --depth_;
    return in.ok() && !visitor.incomplete() && Format::valid(m);
  }

 private:
  // Reads the current field of `in` into the member with its number.
  class Visitor {
   public:
    static constexpr bool kReads = true;

    Visitor(MessageReader& reader, FieldReader& in) : reader_(reader), in_(in) {}

    void next_field() {
      number_ = in_.field();  // 0 in an empty message
      known_ = number_ == 0;
    }
    bool good() const { return good_ && (known_ || Format::kSkipUnknownFields); }
    bool incomplete() const { return incomplete_; }

    template <class T>
    void field(uint32_t number, T& v) {
      if (is(number)) good_ = get(v);
    }
    template <class T>
    void field(uint32_t number, T& v, std::type_identity_t<T> last) {
      if (!is(number)) return;
      const uint64_t value = in_.uint();
      good_ = value <= to_varint(last);
      v = from_varint<T>(value);
    }
    template <class T>
    void field(uint32_t number, std::vector<T>& elements) {
      if (is(number)) good_ = reader_.count_element() && get(reset(elements.emplace_back()));
    }
    template <class T>
    void field(uint32_t number, std::optional<T>& v) {
      if (is(number)) good_ = get(reset(v.emplace()));
    }
    template <VarintField T>
    void fixed64(uint32_t number, T& v) {
      if (is(number)) v = from_varint<T>(in_.fixed64());
    }
    template <VarintField T>
    void fixed64(uint32_t number, std::optional<T>& v) {
      if (is(number)) v = from_varint<T>(in_.fixed64());
    }
    template <class... T>
    void one_of(uint32_t first, std::variant<T...>& v) {
      if (number_ >= first && number_ - first < sizeof...(T)) {
        known_ = true;
        good_ = !chosen_ && get_alternative(v, number_ - first, std::index_sequence_for<T...>());
        chosen_ = true;
      }
      incomplete_ = !chosen_;
    }

   private:
    bool is(uint32_t number) {
      if (number != number_) return false;
      known_ = true;
      return true;
    }
    template <class T>
    bool get(T& v) {
      if constexpr (VarintField<T>) {
        v = from_varint<T>(in_.uint());
        return true;
      } else if constexpr (BytesField<T>) {
        v = T(in_.bytes());
        return true;
      } else {
        return reader_.read(in_.bytes(), v);
      }
    }
    template <class V, size_t... I>
    bool get_alternative(V& v, size_t index, std::index_sequence<I...>) {
      return ((index == I && get(reset(v.template emplace<I>()))) || ...);
    }

    MessageReader& reader_;
    FieldReader& in_;
    uint32_t number_ = 0;
    bool known_ = false;
    bool good_ = true;
    bool chosen_ = false;      // an alternative of one_of() was read
    bool incomplete_ = false;  // there is a one_of() without an alternative
  };

  bool count_element() {
    if constexpr (Format::kMaxElements != 0) return ++elements_ <= Format::kMaxElements;
    return true;
  }

  size_t depth_ = 0;
  size_t elements_ = 0;
};

// ---- Whole messages -----------------------------------------------------------------------------

template <class Format>
class MessageCodec {
 public:
  // Returns `head` uninitialized bytes, which the caller fills, and the encoded message.
  template <class M>
  static Blob encode(const M& m, size_t head = 0) {
    const MessageSizer sizes = measure(m);
    Blob out = Blob::uninitialized(head + sizes.total());
    char* const begin = out.mutable_data() + head;
    MessageEmitter emitter(begin, sizes.lengths());
    write(m, emitter);
    CHECK(emitter.end() == begin + sizes.total(), "an encoded message does not have the computed size");
    return out;
  }

  // Decodes into a new object. Views in `m` point into `bytes`. Returns false if the bytes are damaged or break a rule
  // of the format; `m` is then useless.
  template <class M>
  static bool decode(std::string_view bytes, M& m) {
    MessageReader<Format> reader;
    return reader.read(bytes, reader.reset(m));
  }

  // The two passes of encoding, for other sinks.
  template <class M>
  static MessageSizer measure(const M& m) {
    MessageSizer sizes;
    write(m, sizes);
    return sizes;
  }
  template <class M, class Sink>
  static void write(const M& m, Sink& sink) {
    MessageWriter<Format, Sink> writer(sink);
    Format::fields(writer, m);
  }
};

}  // namespace witan
