#include "lib/foundation/hcl/interpolation.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <optional>
#include <variant>
#include <vector>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/hcl/lexer.h"

namespace discovery::hcl {
namespace {

/// What an expression has come to.
using Scalar = std::variant<std::string, std::int64_t, double, bool>;

enum class Kind : std::uint8_t { kLiteral, kVariable, kCall, kIndex, kCondition, kOperation, kOutput };

/// A part of an expression: its characters, or one that stands for what has several, as below.
enum Sign : char {
  kEnd = 'E',
  kInvalid = 'X',
  kInteger = 'I',
  kReal = 'F',
  kBool = 'B',
  kIdentifier = 'i',
  kNotEqual = 'n',
  kAtMost = 'l',
  kAtLeast = 'g',
};

/// Operators by how loosely they bind.
constexpr std::array<std::string_view, 6> kOperators{"|", "&", "=n", "<>lg", "+-", "*/%"};

}  // namespace

struct Interpolation::Node {
  Kind kind = Kind::kLiteral;
  Position at{};
  Scalar value{};      ///< of a literal; of others their name
  char operation = 0;  ///< its token
  std::vector<Node> parts{};
  int depth = 1;
};

namespace {

using Node = Interpolation::Node;

/// Takes a text apart. The first error ends it.
class TextParser {
 public:
  explicit TextParser(std::string_view text) : rest_(text) {}

  const Status& status() const noexcept { return status_; }

  /// Texts and expressions by turns, up to the end or, where it is `quoted`, to the closing quote.
  Node sequence(bool quoted) {
    Node output{Kind::kOutput, at_};
    while (status_.ok()) {
      const Position from = at_;
      std::optional<std::string> text = literal(quoted);
      if (!text) return output;
      if (!text->empty()) add(output, Node{Kind::kLiteral, from, *std::move(text)});
      if (rest_.empty() || rest_[0] == '"') {
        skip(quoted ? 1 : 0);
        return output;
      }
      skip(2);
      next();
      add(output, expression());
      // What follows the brace is text again, so no token is taken behind it.
      if (token_ != '}') fail_expected("\"}\"");
    }
    return output;
  }

 private:
  void fail(const Position& where, const std::string& what) {
    if (status_.ok()) status_ = invalid_argument("parse error at " + to_string(where) + ": " + what);
  }
  void fail_expected(const std::string& wanted) {
    fail(token_at_, "expected " + wanted + " but found " + show_token());
  }

  std::string show_token() const {
    switch (token_) {
      case kEnd:
        return "end of string";
      case kInvalid:
        return "invalid sequence " + base::go_quote(word_);
      case kInteger:
        return "integer " + std::string(word_);
      case kReal:
        return "float " + std::string(word_);
      case '"':
        return "opening quote";
      case '&':
      case '|':
      case kNotEqual:
      case kAtMost:
      case kAtLeast:
        return std::string(word_);
      default:
        return base::go_quote(word_);
    }
  }

  void add(Node& to, Node part) {
    to.depth = std::max(to.depth, part.depth + 1);
    if (to.depth > Interpolation::kMaxDepth) fail(part.at, "expressions are nested too deeply");
    to.parts.push_back(std::move(part));
  }

  /// Passes by so many bytes, counted in characters.
  void skip(std::size_t bytes) {
    while (bytes > 0 && !rest_.empty()) {
      const std::size_t size = std::min(base::decode_rune(rest_).length, bytes);
      if (rest_[0] == '\n') {
        at_ = {at_.line + 1, 1};
      } else {
        ++at_.column;
      }
      rest_.remove_prefix(size);
      bytes -= size;
    }
  }

  /// The text up to an expression, the closing quote or the end. Nothing after an error.
  std::optional<std::string> literal(bool quoted) {
    const Position from = at_;
    const std::string_view whole = rest_;
    std::string text;
    while (!rest_.empty() && !rest_.starts_with("${") && !(quoted && rest_[0] == '"')) {
      if (rest_.starts_with("$$")) {
        text += '$';
        skip(2);
      } else if (quoted && rest_[0] == '\\') {
        constexpr std::string_view kEscapes = "\\n\"";
        const std::size_t which = rest_.size() < 2 ? std::string_view::npos : kEscapes.find(rest_[1]);
        if (which == std::string_view::npos) {
          fail(at_, "invalid backslash escape sequence");
          return std::nullopt;
        }
        text += "\\\n\""[which];
        skip(2);
      } else {
        const std::size_t size = base::decode_rune(rest_).length;
        text += rest_.substr(0, size);
        skip(size);
      }
    }
    if (!quoted || !rest_.empty()) return text;
    fail(from, "expected \"${\" but found invalid sequence " + base::go_quote(whole));
    return std::nullopt;
  }

  void next() {
    while (!rest_.empty() && std::string_view(" \t\r\n").find(rest_[0]) != std::string_view::npos) skip(1);
    token_at_ = at_;
    if (rest_.empty()) {
      token_ = kEnd;
      word_ = {};
      return;
    }
    const std::size_t size = measure();
    word_ = rest_.substr(0, size);
    skip(size);
  }

  /// Finds out which token comes; its length.
  std::size_t measure() {
    constexpr std::array<std::pair<std::string_view, char>, 6> kPairs{
        {{"!=", kNotEqual}, {"<=", kAtMost}, {">=", kAtLeast}, {"==", '='}, {"&&", '&'}, {"||", '|'}}};
    for (const auto& [text, token] : kPairs) {
      if (rest_.starts_with(text)) {
        token_ = token;
        return text.size();
      }
    }
    const char first = rest_[0];
    if (std::string_view("()[],.+-*/%?:}\"!<>").find(first) != std::string_view::npos) {
      token_ = first;
      return 1;
    }
    if (base::is_digit(first)) return measure_number();
    if (!is_letter(0) && first != '_') {
      token_ = kInvalid;
      return base::decode_rune(rest_).length;
    }
    std::size_t size = 0;
    while (size < rest_.size() && (is_letter(size) || base::is_digit(rest_[size]) ||
                                   std::string_view("_-.").find(rest_[size]) != std::string_view::npos)) {
      ++size;
    }
    const std::string_view word = rest_.substr(0, size);
    token_ = word == "true" || word == "false" ? kBool : kIdentifier;
    return size;
  }

  std::size_t measure_number() {
    std::size_t size = 0;
    while (size < rest_.size() && base::is_digit(rest_[size])) ++size;
    token_ = kInteger;
    if (size + 1 >= rest_.size() || rest_[size] != '.' || !base::is_digit(rest_[size + 1])) return size;
    token_ = kReal;
    for (++size; size < rest_.size() && base::is_digit(rest_[size]);) ++size;
    return size;
  }

  /// Whatever is not ASCII counts as a letter.
  bool is_letter(std::size_t at) const {
    const char c = base::to_lower(rest_[at]);
    return (c >= 'a' && c <= 'z') || static_cast<unsigned char>(c) >= 0x80;
  }

  /// With the first token read; ends at the token behind it.
  Node expression() {
    if (++open_ > Interpolation::kMaxDepth) fail(token_at_, "expressions are nested too deeply");
    if (!status_.ok()) return {};
    const Position from = token_at_;
    Node found = operation(0);
    if (token_ == '?' && status_.ok()) {
      Node condition{Kind::kCondition, from};
      add(condition, std::move(found));
      next();
      add(condition, expression());
      if (token_ != ':') fail_expected(":");
      next();
      add(condition, expression());
      found = std::move(condition);
    }
    --open_;
    return found;
  }

  Node operation(std::size_t level) {
    if (level == kOperators.size()) return term();
    const Position from = token_at_;
    Node left = operation(level + 1);
    while (status_.ok() && kOperators[level].find(token_) != std::string_view::npos) {
      Node both{Kind::kOperation, from, {}, token_};
      add(both, std::move(left));
      next();
      add(both, operation(level + 1));
      left = std::move(both);
    }
    return left;
  }

  Node term() {
    const Position from = token_at_;
    const char token = token_;
    const std::string_view word = word_;
    switch (token) {
      case '(': {
        next();
        Node inner = expression();
        take(')', "\")\"");
        return inner;
      }
      case '"': {
        if (++open_ > Interpolation::kMaxDepth) fail(token_at_, "expressions are nested too deeply");
        Node inner = sequence(true);
        --open_;
        next();
        return inner;
      }
      case kInteger: {
        next();
        const Result<std::int64_t> number = base::parse_go_atoi(word);
        if (!number.ok()) fail(from, "invalid integer: " + std::string(number.status().message()));
        return {Kind::kLiteral, from, number.ok() ? *number : 0};
      }
      case kReal: {
        next();
        const Result<double> number = base::parse_go_float(word);
        if (!number.ok()) fail(from, "invalid float: " + std::string(number.status().message()));
        return {Kind::kLiteral, from, number.ok() ? *number : 0.0};
      }
      case kBool:
        next();
        return {Kind::kLiteral, from, word == "true"};
      case '-':
      case '!': {  // 0 - x, and false == x
        next();
        Node both{Kind::kOperation, from, {}, token == '-' ? '-' : '='};
        add(both, {Kind::kLiteral, from, token == '-' ? Scalar(std::int64_t{0}) : Scalar(false)});
        if (++open_ > Interpolation::kMaxDepth) fail(token_at_, "expressions are nested too deeply");
        if (status_.ok()) add(both, term());
        --open_;
        return both;
      }
      case kIdentifier:
        return named();
      default:
        fail_expected("expression");
        return {};
    }
  }

  /// A variable, a call, or an element of a variable.
  Node named() {
    Node found{Kind::kVariable, token_at_, std::string(word_)};
    next();
    if (token_ == '(') {
      found.kind = Kind::kCall;
      next();
      while (status_.ok() && token_ != ')') {
        add(found, expression());
        if (token_ != ',') break;
        next();
      }
      take(')', "\")\"");
    } else if (token_ == '[') {
      Node element{Kind::kIndex, token_at_};
      next();
      add(element, std::move(found));
      add(element, expression());
      take(']', "\"]\"");
      return element;
    }
    return found;
  }

  void take(char token, const std::string& name) {
    if (token_ != token) fail_expected(name);
    next();
  }

  std::string_view rest_;
  Position at_;
  char token_ = kEnd;
  Position token_at_;
  std::string_view word_;
  int open_ = 0;  ///< expressions that are being read
  Status status_;
};

/// By the alternatives of Scalar.
constexpr std::array<std::string_view, 4> kTypes{"string", "int", "float", "bool"};
constexpr std::array<std::string_view, 4> kTypeNames{"TypeString", "TypeInt", "TypeFloat", "TypeBool"};
enum ScalarType : std::size_t { kStringType, kIntType, kFloatType, kBoolType };

/// As Go's strconv.FormatFloat(value, 'g', -1, 64).
std::string show(double value) {
  std::array<char, 400> buffer{};
  const auto shortest =
      std::to_chars(buffer.data(), buffer.data() + buffer.size(), value, std::chars_format::scientific);
  std::string text(buffer.data(), shortest.ptr);
  const std::size_t mark = text.find('e');
  if (mark == std::string::npos) return text;
  const int exponent = std::atoi(text.c_str() + mark + 1);
  if (exponent < -4 || exponent >= 6) return text;
  const auto plain =
      std::to_chars(buffer.data(), buffer.data() + buffer.size(), value, std::chars_format::fixed);
  return {buffer.data(), plain.ptr};
}

/// Finds the value of what was taken apart. The first error ends it.
class Evaluator {
 public:
  explicit Evaluator(const Scope& scope) : scope_(scope) {}

  const Status& status() const noexcept { return status_; }

  /// Whether all that is named is there; before anything is looked at closer.
  void check_names(const Node& node) {
    for (const Node& part : node.parts) check_names(part);
    const std::string where = to_string(node.at) + ": ";
    if (node.kind == Kind::kVariable && find(name_of(node)) == nullptr) {
      fail(where + "unknown variable accessed: " + name_of(node));
    } else if (node.kind == Kind::kCall && name_of(node) != kMatch) {
      fail(where + "unknown function called: " + name_of(node));
    } else if (node.kind == Kind::kCall && node.parts.size() != 1) {
      fail(where + "match: expected 1 arguments, got " + std::to_string(node.parts.size()));
    }
  }

  Scalar evaluate(const Node& node) {
    std::vector<Scalar> parts;
    parts.reserve(node.parts.size());
    for (const Node& part : node.parts) parts.push_back(evaluate(part));
    if (!status_.ok()) return {};
    switch (node.kind) {
      case Kind::kLiteral:
        return node.value;
      case Kind::kVariable:
        return std::string(*find(name_of(node)));
      case Kind::kCall:
        return match(node, std::move(parts[0]));
      case Kind::kIndex:
        fail_at(node, "invalid index operation into non-indexable type: TypeString");
        return {};
      case Kind::kCondition:
        return choose(node, parts);
      case Kind::kOperation:
        return operate(node, parts);
      case Kind::kOutput:
        break;
    }
    std::string text;
    for (Scalar& part : parts) {
      convert(part, kStringType);
      if (const auto* shown = std::get_if<std::string>(&part)) text += *shown;
    }
    return text;
  }

 private:
  static constexpr std::string_view kMatch = "match";

  static const std::string& name_of(const Node& node) { return std::get<std::string>(node.value); }
  void fail(std::string what) {
    if (status_.ok()) status_ = invalid_argument(std::move(what));
  }
  void fail_at(const Node& node, const std::string& what) {
    fail("at column " + std::to_string(node.at.column) + ", line " + std::to_string(node.at.line) + ": " +
         what);
  }
  const std::string_view* find(std::string_view name) const {
    for (const auto& [known, value] : scope_.variables) {
      if (known == name) return &value;
    }
    return nullptr;
  }

  template <class T>
  void take(Scalar& value, std::string_view conversion, const Result<T>& read) {
    if (!read.ok())
      fail("__builtin_" + std::string(conversion) + ": " + std::string(read.status().message()));
    value = read.ok() ? *read : T();
  }

  /// Makes a value one of another type, where that goes.
  bool convert(Scalar& value, std::size_t type) {
    const std::size_t from = value.index();
    if (from == type) return true;
    if (type == kStringType) {
      if (from == kIntType) value = std::to_string(std::get<std::int64_t>(value));
      if (from == kFloatType) value = show(std::get<double>(value));
      if (from == kBoolType) value = std::string(std::get<bool>(value) ? "true" : "false");
      return true;
    }
    if (from == kStringType) {
      const std::string text = std::get<std::string>(value);
      if (type == kIntType) take(value, "StringToInt", base::parse_go_int(text, 0));
      if (type == kFloatType) take(value, "StringToFloat", base::parse_go_float(text));
      if (type == kBoolType) take(value, "StringToBool", base::parse_go_bool(text));
      return true;
    }
    if (from == kIntType && type == kFloatType) {
      value = static_cast<double>(std::get<std::int64_t>(value));
      return true;
    }
    if (from == kFloatType && type == kIntType) {
      // As in Go on amd64, NaN and numbers out of range become the lowest integer.
      constexpr double kLimit = 0x1p63;
      const double real = std::get<double>(value);
      value = std::abs(real) < kLimit ? static_cast<std::int64_t>(real)
                                      : std::numeric_limits<std::int64_t>::min();
      return true;
    }
    return false;
  }

  Scalar match(const Node& call, Scalar which) {
    const std::string type(kTypes[which.index()]);
    if (!convert(which, kIntType)) {
      fail_at(call, "match: argument 1 should be type int, got type " + type);
      return {};
    }
    const std::int64_t at = std::get<std::int64_t>(which);
    if (at < 0 || static_cast<std::uint64_t>(at) >= scope_.matches.size()) return {};
    return scope_.matches[static_cast<std::size_t>(at)];
  }

  /// Both sides are evaluated, and become one type.
  Scalar choose(const Node& node, std::vector<Scalar>& parts) {
    if (!convert(parts[0], kBoolType)) {
      fail_at(node, "condition must be type bool, not type " + std::string(kTypes[parts[0].index()]));
      return {};
    }
    const std::array types{parts[1].index(), parts[2].index()};
    const bool by_second = types[0] == kStringType;
    if (!convert(parts[by_second ? 1 : 2], types[by_second ? 1 : 0])) {
      fail_at(node, "true and false expression types must match; have type " + std::string(kTypes[types[0]]) +
                        " and type " + std::string(kTypes[types[1]]));
    }
    if (!status_.ok()) return {};
    return std::get<bool>(parts[0]) ? parts[1] : parts[2];
  }

  Scalar operate(const Node& node, std::vector<Scalar>& parts) {
    const bool logical = node.operation == '&' || node.operation == '|';
    const bool equality = node.operation == '=' || node.operation == kNotEqual;
    const bool real = parts[0].index() == kFloatType || parts[1].index() == kFloatType;
    const std::size_t type = logical ? kBoolType : equality ? parts[0].index() : real ? kFloatType : kIntType;
    for (std::size_t at = 0; at < parts.size(); ++at) {
      const std::string_view had = kTypeNames[parts[at].index()];
      if (convert(parts[at], type)) continue;
      fail_at(node, logical ? "logical operators require boolean operands, not " + std::string(had)
                            : "operand " + std::to_string(at + 1) + " should be " +
                                  std::string(kTypeNames[type]) + ", got " + std::string(had));
    }
    if (!status_.ok()) return {};
    if (equality) return (parts[0] == parts[1]) == (node.operation == '=');
    if (logical) {
      const bool a = std::get<bool>(parts[0]);
      const bool b = std::get<bool>(parts[1]);
      return node.operation == '&' ? a && b : a || b;
    }
    if (real) return calculate(node, std::get<double>(parts[0]), std::get<double>(parts[1]));
    return calculate(node, std::get<std::int64_t>(parts[0]), std::get<std::int64_t>(parts[1]));
  }

  template <class Number>
  Scalar calculate(const Node& node, Number a, Number b) {
    switch (node.operation) {
      case '<':
        return a < b;
      case '>':
        return a > b;
      case kAtMost:
        return a <= b;
      case kAtLeast:
        return a >= b;
      default:
        break;
    }
    if constexpr (std::is_same_v<Number, double>) {
      switch (node.operation) {
        case '+':
          return a + b;
        case '-':
          return a - b;
        case '*':
          return a * b;
        case '/':
          return a / b;
        default:
          fail_at(node, "modulo cannot be used with floats");
          return {};
      }
    } else {  // what does not fit goes round
      const auto x = static_cast<std::uint64_t>(a);
      const auto y = static_cast<std::uint64_t>(b);
      if (node.operation == '+') return static_cast<std::int64_t>(x + y);
      if (node.operation == '-') return static_cast<std::int64_t>(x - y);
      if (node.operation == '*') return static_cast<std::int64_t>(x * y);
      if (b == 0) {
        fail("__builtin_IntMath: divide by zero");
        return {};
      }
      const bool divides = node.operation == '/';
      if (b == -1) return divides ? static_cast<std::int64_t>(-x) : std::int64_t{0};
      return divides ? a / b : a % b;
    }
  }

  const Scope& scope_;
  Status status_;
};

}  // namespace

Result<Interpolation> Interpolation::parse(std::string_view text) {
  TextParser parser(text);
  auto root = std::make_shared<const Node>(parser.sequence(false));
  if (!parser.status().ok()) return parser.status();
  return Interpolation(std::move(root));
}

Result<std::string> Interpolation::evaluate(const Scope& scope) const {
  Evaluator evaluator(scope);
  evaluator.check_names(*root_);
  if (!evaluator.status().ok()) return evaluator.status();
  const Scalar value = evaluator.evaluate(*root_);
  if (!evaluator.status().ok()) return evaluator.status();
  return std::get<std::string>(value);
}

}  // namespace discovery::hcl
