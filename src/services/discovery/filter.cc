#include "services/discovery/filter.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <re2/re2.h>

#include "foundation/wire/json.h"

namespace witan::discovery {

struct FilterExpression {
  enum class Kind : uint8_t { Or, And, Not, Any, All, Equals, Contains, Matches, Empty, Nil } kind = Kind::Or;
  bool negated = false;  // of a match; differs from Not for a selector that passes through a list
  std::vector<FilterExpression> operands;
  wire::Texts selector;
  std::string value;
  std::unique_ptr<const RE2> pattern;
  wire::Texts names;  // bound by Any and All
};

namespace {

using Term = FilterExpression::Kind;

constexpr size_t kMaxTerms = 256;
constexpr size_t kMaxPatterns = 16;
constexpr size_t kMaxExpansions = 64;  // counted repetitions and Unicode classes of all patterns
constexpr int64_t kMaxPatternMemory = 128 << 10;
constexpr size_t kMaxFilterSteps = 50'000;  // for one result; about a millisecond

// A recursive descent parser. After the first error the rest of the text is empty, so all loops end.
class FilterParser {
 public:
  explicit FilterParser(std::string_view text) : rest_(text), size_(text.size()) {}

  Result<FilterExpression> parse() {
    FilterExpression root = sequence(Term::Or);
    skip_space();
    require(rest_.empty(), "expected \"and\", \"or\" or the end");
    if (error_.empty()) return root;
    return fail(Code::Invalid, "Failed to create boolean expression evaluator: " + error_);
  }

 private:
  static bool is_word(char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-' || c == '/'; }
  void skip_space() {
    while (!rest_.empty() && absl::ascii_isspace(rest_.front())) rest_.remove_prefix(1);
  }

  bool require(bool condition, std::string_view message) {
    if (condition) return true;
    if (error_.empty()) error_ = fmt::format("at character {}: {}", size_ - rest_.size() + 1, message);
    rest_ = {};
    return false;
  }

  bool take(std::string_view token) {
    skip_space();
    if (!rest_.starts_with(token)) return false;
    if (is_word(token.back()) && rest_.size() > token.size() && is_word(rest_[token.size()])) return false;
    rest_.remove_prefix(token.size());
    return true;
  }
  void expect(std::string_view token) { require(take(token), fmt::format("expected \"{}\"", token)); }

  std::string word() {
    skip_space();
    std::string text(rest_.begin(), std::ranges::find_if_not(rest_, is_word));
    rest_.remove_prefix(text.size());
    require(!text.empty(), "expected a selector or a value");
    return text;
  }

  std::optional<std::string> quoted() {
    const bool raw = take("`");
    if (!raw && !take("\"")) return std::nullopt;
    size_t end = 0;
    while (end < rest_.size() && rest_[end] != (raw ? '`' : '"')) end += !raw && rest_[end] == '\\' ? 2 : 1;
    if (!require(end < rest_.size(), "the string has no end")) return "";
    std::string text(rest_.substr(0, end));
    rest_.remove_prefix(end + 1);
    require(raw || absl::CUnescape(std::string(text), &text), "the string has an invalid escape");
    return text;
  }

  // A match may start with a selector or with a value, so an operand is read as both.
  struct Operand {
    std::string value;
    wire::Texts selector;  // empty: not a selector
  };
  Operand operand() {
    if (const std::optional<std::string> text = quoted()) {
      Operand out{*text};
      if (text->starts_with('/')) out.selector = absl::StrSplit(text->substr(1), '/');
      for (std::string& name : out.selector) absl::StrReplaceAll({{"~1", "/"}, {"~0", "~"}}, &name);
      return out;
    }
    wire::Texts names = {word()};
    while (rest_.starts_with('.') || rest_.starts_with('[')) {
      if (take(".")) {
        names.push_back(word());
      } else if (take("[")) {
        const std::optional<std::string> name = quoted();
        if (require(name.has_value(), "expected a string")) names.push_back(*name);
        expect("]");
      }
    }
    return {fmt::format("{}", fmt::join(names, ".")), names};
  }

  FilterExpression sequence(Term kind) {
    FilterExpression out{.kind = kind};
    do out.operands.push_back(kind == Term::Or ? sequence(Term::And) : term());
    while (take(kind == Term::Or ? "or" : "and"));
    return out;
  }

  FilterExpression term() {
    FilterExpression out{.kind = Term::Not};
    require(++terms_ <= kMaxTerms, "the expression has too many terms");
    if (take("not")) {
      out.operands.push_back(term());
    } else if (take("(")) {
      out = sequence(Term::Or);
      expect(")");
    } else {
      out = take("any") ? quantifier(Term::Any) : take("all") ? quantifier(Term::All) : match();
      require(!out.selector.empty(), "expected a selector");
    }
    return out;
  }

  FilterExpression quantifier(Term kind) {
    FilterExpression out{.kind = kind, .selector = operand().selector};
    expect("as");
    out.names.push_back(word());
    if (take(",")) out.names.push_back(word());
    expect("{");
    out.operands.push_back(sequence(Term::Or));
    expect("}");
    return out;
  }

  FilterExpression match() {
    const Operand left = operand();
    FilterExpression out{.kind = Term::Equals, .negated = take("!="), .selector = left.selector};
    if (out.negated || take("==")) {
      out.value = operand().value;
      return out;
    }
    const bool unary = take("is");
    out.negated = take("not");
    out.kind = Term::Contains;
    if (unary) {
      out.kind = take("nil") ? Term::Nil : Term::Empty;
      if (out.kind == Term::Empty) expect("empty");
    } else if (take("in")) {
      out.value = left.value;
      out.selector = operand().selector;
    } else if (take("contains")) {
      out.value = operand().value;
    } else if (require(take("matches"), "expected ==, !=, in, is, contains or matches")) {
      out.kind = Term::Matches;
      out.pattern = pattern(operand().value);
    }
    return out;
  }

  std::unique_ptr<const RE2> pattern(const std::string& text) {
    // RE2 expands "a{0,1000}" and "\pL" to up to 130 KiB each before it applies its memory limit.
    for (const std::string_view start : {"{", "\\p", "\\P"}) {
      for (size_t at = text.find(start); at != text.npos; at = text.find(start, at + 1)) ++expansions_;
    }
    if (!require(expansions_ <= kMaxExpansions, "the expression has too many repetitions and Unicode classes")) {
      return nullptr;
    }
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(kMaxPatternMemory);
    auto compiled = std::make_unique<const RE2>(text, options);
    require(compiled->ok(), compiled->error());
    require(++patterns_ <= kMaxPatterns, "the expression has too many regular expressions");
    return compiled;
  }

  std::string_view rest_;
  const size_t size_;
  size_t terms_ = 0;
  size_t patterns_ = 0;
  size_t expansions_ = 0;
  std::string error_;
};

// The selectors of binding rules name the claims of a login.
bool is_claim(std::span<const std::string> path) {
  return path.size() == 2 && (path.front() == "value" || path.front() == "list");
}

// True if a result may lack the last name of `path`: a key of a map, or a field that is omitted when it is empty.
bool may_be_missing(std::span<const std::string> path) {
  constexpr std::string_view kOptional[] = {"Meta",     "TaggedAddresses", "Proxy", "Connect",   "Definition",
                                            "Locality", "SocketPath",      "Kind",  "Namespace", "Partition"};
  const auto is_optional = [&](std::string_view name) {
    return std::ranges::any_of(kOptional, [&](std::string_view end) { return name.ends_with(end); });
  };
  if (path.size() > 1 && path.front() == "Tags") return true;  // a map for members
  if (is_claim(path)) return true;
  return std::ranges::any_of(path, is_optional) && (path.size() > 1 || !path.back().ends_with("Meta"));
}

// True for a field of a structure that a result omits while the field has its zero value. A key of a map has no such
// value.
bool is_omitted_if_zero(std::span<const std::string> path) {
  constexpr std::string_view kStructures[] = {"Connect", "ServiceConnect", "Proxy", "ServiceProxy", "Definition"};
  return path.size() > 1 && std::ranges::count(kStructures, path[path.size() - 2]) > 0;
}

void add_free_selectors(std::vector<wire::Texts>& out, const FilterExpression& e, wire::Texts variables) {
  if (!e.selector.empty() && std::ranges::count(variables, e.selector.front()) == 0) out.push_back(e.selector);
  variables.insert(variables.end(), e.names.begin(), e.names.end());
  for (const FilterExpression& operand : e.operands) add_free_selectors(out, operand, variables);
}

// Evaluates an expression for one result.
class FilterRun {
 public:
  explicit FilterRun(wire::Json root) : root_(root) {}
  const std::string& error() const { return error_; }

  bool holds(const FilterExpression& e) {
    const auto operand_holds = [this](const FilterExpression& operand) { return holds(operand); };
    if (!spend(1)) return false;
    if (e.kind == Term::Or) return std::ranges::any_of(e.operands, operand_holds);
    if (e.kind == Term::And) return std::ranges::all_of(e.operands, operand_holds);
    if (e.kind == Term::Not) return !holds(e.operands.front());
    for (size_t i = bound_.size(); i-- > 0;) {
      if (bound_[i].first == e.selector.front()) return descend(e, bound_[i].second, 1);
    }
    return descend(e, root_, 0);
  }

 private:
  using Children = std::vector<std::pair<std::string, wire::Json>>;

  bool spend(size_t steps) {
    if ((steps_ += steps) > kMaxFilterSteps && error_.empty()) error_ = "the filter takes too many steps";
    return error_.empty();
  }

  // The fields of an object, or the elements of a list with their positions.
  Children children(wire::Json value) {
    Children out;
    if (value.is_list()) {
      for (const wire::Json item : value.items()) out.emplace_back(std::to_string(out.size()), item);
    } else if (value.is_object()) {
      for (const auto& [name, field] : value.fields()) {
        if (spend(name.size() / 32)) out.emplace_back(name, field);
      }
    }
    return spend(out.size()) ? out : Children();
  }

  static std::string scalar(wire::Json value) { return value.is_text() ? value.text() : value.encoded(); }

  // `value` is the result of the first `depth` names of the selector.
  bool descend(const FilterExpression& e, wire::Json value, size_t depth) {
    if (!value) return test_missing(e);
    if (depth == e.selector.size()) return test(e, value) != e.negated;
    const std::string& name = e.selector[depth];
    const Children inner = children(value);
    const auto named = std::ranges::find(inner, name, &Children::value_type::first);
    if (named != inner.end()) return descend(e, named->second, depth + 1);
    if (value.is_list() && std::ranges::all_of(name, absl::ascii_isdigit)) return test_missing(e);
    if (value.is_list()) return std::ranges::any_of(inner, [&](auto& item) { return descend(e, item.second, depth); });
    if (error_.empty() && !may_be_missing(std::span(e.selector).first(depth + 1))) {
      error_ = fmt::format("Selector \"{}\" is not valid", fmt::join(e.selector, "."));
    }
    return test_missing(e);
  }

  static bool test_missing(const FilterExpression& e) {
    const bool is_zero =
        e.kind == Term::Equals && !is_claim(e.selector) &&
        (e.value.empty() || ((e.value == "false" || e.value == "0") && is_omitted_if_zero(e.selector)));
    return (is_zero || e.kind == Term::Empty || e.kind == Term::Nil || e.kind == Term::All) != e.negated;
  }

  bool test(const FilterExpression& e, wire::Json value) {
    if (!value.is_list() && !value.is_object()) return test_scalar(e, scalar(value));
    const Children inner = children(value);
    const auto body_holds = [&](const auto& child) { return holds_for(e, child, value.is_list()); };
    const auto is_wanted = [&](const auto& child) {
      return value.is_object() ? child.first == e.value : child.second.is_text() && child.second.text() == e.value;
    };
    if (e.kind == Term::Any) return std::ranges::any_of(inner, body_holds);
    if (e.kind == Term::All) return std::ranges::all_of(inner, body_holds);
    if (e.kind == Term::Contains) return std::ranges::any_of(inner, is_wanted);
    if (e.kind == Term::Empty || e.kind == Term::Nil) return inner.empty();
    error_ = fmt::format("Invalid match operator for selector \"{}\"", fmt::join(e.selector, "."));
    return false;
  }

  bool test_scalar(const FilterExpression& e, const std::string& text) {
    const size_t width = e.pattern ? e.pattern->ProgramSize() : e.value.size() / 32;
    if (!spend(text.size() * (width + 1) / 32)) return false;
    if (e.kind == Term::Equals) return text == e.value;
    if (e.kind == Term::Contains) return text.contains(e.value);
    if (e.kind == Term::Matches) return RE2::PartialMatch(text, *e.pattern);
    return e.kind == Term::Empty && text.empty();
  }

  // A single name is bound to the element of a list, but to the key of an object.
  bool holds_for(const FilterExpression& e, const Children::value_type& child, bool of_list) {
    if (!spend(10)) return false;
    const wire::JsonDocument key(wire::JsonWriter().value(child.first).take());
    bound_.emplace_back(e.names.front(), key.root());
    bound_.emplace_back(e.names.back(), of_list || e.names.size() == 2 ? child.second : key.root());
    const bool result = holds(e.operands.front());
    bound_.erase(bound_.end() - 2, bound_.end());
    return result;
  }

  const wire::Json root_;
  Children bound_;
  size_t steps_ = 0;
  std::string error_;
};

}  // namespace

Result<Filter> Filter::parse(std::string_view text) {
  Filter filter;
  if (!text.empty()) filter.root_ = std::make_shared<const FilterExpression>(TRY(FilterParser(text).parse()));
  return filter;
}

Result<bool> Filter::matches(std::string_view json) const {
  if (empty()) return true;
  const wire::JsonDocument document(json);
  FilterRun run(document.root());
  const bool result = run.holds(*root_);
  if (!run.error().empty()) return fail(Code::Invalid, "Failed to evaluate the filter: " + run.error());
  return result;
}

std::vector<wire::Texts> Filter::selectors() const {
  std::vector<wire::Texts> out;
  if (!empty()) add_free_selectors(out, *root_, {});
  return out;
}

}  // namespace witan::discovery
