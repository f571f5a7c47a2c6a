#include "lib/agent/config/template/syntax.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/hcl/lexer.h"

namespace discovery::config::tmpl {
namespace {

constexpr std::string_view kSpaces = " \t\r\n";
constexpr int kMaxNesting = 16;

bool is_space(char c) { return kSpaces.find(c) != std::string_view::npos; }
bool is_word(char c) {
  return base::is_digit(c) || c == '_' || (base::to_lower(c) >= 'a' && base::to_lower(c) <= 'z');
}

const Function* find_function(std::string_view name) {
  for (const std::span<const Function> table : {sockaddr_functions(), builtin_functions()}) {
    for (const Function& function : table) {
      if (function.name == name) return &function;
    }
  }
  return nullptr;
}

/// Recursive descent. The first error discards the rest of the text, which ends every loop.
class TemplateParser {
 public:
  explicit TemplateParser(std::string_view text) : rest_(text) {}

  Result<std::vector<Action>> parse() {
    std::vector<Action> actions;
    if (const std::string_view end = block(actions, 0); !end.empty())
      fail("unexpected {{" + std::string(end) + "}}");
    if (!status_.ok()) return status_;
    return actions;
  }

 private:
  void fail(const std::string& message) {
    if (status_.ok()) status_ = invalid_argument(message);
    rest_ = {};
  }
  void fail_unexpected() {
    fail(rest_.empty() ? "unclosed action"
                       : "unexpected " + base::go_quote(rest_.substr(0, base::decode_rune(rest_).length)));
  }
  void check_depth(int depth) {
    if (depth > kMaxNesting) fail("nested more than " + std::to_string(kMaxNesting) + " levels deep");
  }

  std::string_view consume(std::size_t size) {
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  void skip_space() { consume(rest_.find_first_not_of(kSpaces)); }
  bool take(std::string_view symbol) {
    skip_space();
    return rest_.starts_with(symbol) && !consume(symbol.size()).empty();
  }
  std::size_t word_end(std::size_t at) const {
    while (at < rest_.size() && is_word(rest_[at])) ++at;
    return at;
  }
  bool keyword(std::string_view word) {
    skip_space();
    return word_end(0) == word.size() && take(word);
  }
  bool at_command_end() {
    skip_space();
    return rest_.empty() || rest_[0] == '|' || rest_[0] == ')' || rest_.starts_with("}}") ||
           rest_.starts_with("-}}");
  }
  void close_action() {
    if (take("-}}")) return skip_space();
    if (!take("}}")) fail_unexpected();
  }

  /// Reads up to the keyword "end" or "else" and returns it; empty at the end of the text.
  std::string_view block(std::vector<Action>& actions, int depth) {
    while (!rest_.empty()) {
      std::string_view text = consume(rest_.find("{{"));
      const bool opens = take("{{");
      if (rest_.size() > 1 && rest_[0] == '-' && is_space(rest_[1])) {
        consume(1);
        text = text.substr(0, text.find_last_not_of(kSpaces) + 1);
      }
      if (!text.empty()) actions.emplace_back().value.constant = std::string(text);
      if (!opens) break;
      if (keyword("end")) return "end";
      if (keyword("else")) return "else";
      if (take("/*")) {
        consume(rest_.find("*/"));
        if (!take("*/")) fail("unclosed comment");
        close_action();
      } else {
        actions.push_back(action(depth));
      }
    }
    return {};
  }

  Action action(int depth) {
    if (keyword("if")) return control(Action::Kind::kIf, depth + 1);
    if (keyword("with")) return control(Action::Kind::kWith, depth + 1);
    if (keyword("range")) return control(Action::Kind::kRange, depth + 1);
    if (keyword("define") || keyword("template") || keyword("block"))
      fail("define, template and block are not supported");
    Action result;
    if (const bool breaks = keyword("break"); breaks || keyword("continue")) {
      result.kind = breaks ? Action::Kind::kBreak : Action::Kind::kContinue;
      if (open_ranges_ == 0) fail("break or continue outside of range");
    } else {
      assignment(result);
      result.value = pipeline(0);
    }
    close_action();
    return result;
  }

  Action control(Action::Kind kind, int depth) {
    check_depth(depth);
    Action result{.kind = kind};
    assignment(result);
    result.value = pipeline(0);
    close_action();
    const int ranges = kind == Action::Kind::kRange ? 1 : 0;
    open_ranges_ += ranges;
    std::string_view end = block(result.body, depth);
    open_ranges_ -= ranges;
    if (end == "else") {
      if (ranges == 0 && keyword(kind == Action::Kind::kIf ? "if" : "with")) {
        result.otherwise.push_back(control(kind, depth + 1));  // shares the {{end}}
        return result;
      }
      close_action();
      end = block(result.otherwise, depth);
    }
    if (end != "end") fail("missing {{end}}");
    close_action();
    return result;
  }

  /// An optional "$a :=", "$a =" or, for range, "$i, $a :=".
  void assignment(Action& target) {
    const std::string_view start = rest_;
    std::vector<std::string_view> names;
    do {
      skip_space();
      if (!rest_.starts_with('$')) {
        rest_ = start;
        return;
      }
      names.push_back(consume(word_end(1)));
    } while (target.kind == Action::Kind::kRange && names.size() < 2 && take(","));
    target.declares = take(":=");
    if (target.declares || take("=")) {
      target.variables = std::move(names);
    } else {
      rest_ = start;
    }
  }

  Expression pipeline(int depth) {
    check_depth(depth);
    Expression result{.kind = Expression::Kind::kPipeline};
    do {
      if (at_command_end()) fail(rest_.empty() ? "unclosed action" : "missing value for command");
      Expression command = operand(depth);
      if (command.kind != Expression::Kind::kCall && (!result.operands.empty() || !at_command_end()))
        fail("only a function takes arguments");
      while (!at_command_end()) command.operands.push_back(operand(depth));
      result.operands.push_back(std::move(command));
    } while (take("|") && !at_command_end());
    return result;
  }

  Expression operand(int depth) {
    Expression subject = term(depth);
    std::size_t end = 0;
    while (end < rest_.size() && rest_[end] == '.' && word_end(end + 1) > end + 1) end = word_end(end + 1);
    if (end == 0) return subject;
    Expression field{.kind = Expression::Kind::kField, .name = consume(end)};
    field.operands.push_back(std::move(subject));
    return field;
  }

  Expression term(int depth) {
    if (rest_.empty()) return {};
    const char first = rest_[0];
    if (first == '"' || first == '`') return {.constant = quoted()};
    if (first == '$') return {.kind = Expression::Kind::kVariable, .name = consume(word_end(1))};
    if (first == '.') {
      if (word_end(1) == 1) consume(1);  // otherwise it starts a field
      return {.kind = Expression::Kind::kVariable, .name = "."};
    }
    if (take("(")) {
      Expression inner = pipeline(depth + 1);
      if (!take(")")) fail("unclosed left parenthesis");
      return inner;
    }
    if (base::is_digit(first) || first == '-' || first == '+') {
      const Result<std::int64_t> number = base::parse_go_int(consume(word_end(1)), 0);
      if (number.ok() && !rest_.starts_with('.')) return {.constant = *number};
      fail("expected an integer; put addresses in quotes");
      return {};
    }
    const std::string_view name = consume(word_end(0));
    if (name.empty()) fail_unexpected();
    if (name == "true" || name == "false") return {.constant = name == "true"};
    const Function* const function = find_function(name);
    if (function == nullptr) fail("function " + base::go_quote(name) + " not defined");
    return {.kind = Expression::Kind::kCall, .function = function};
  }

  std::string quoted() {
    if (take("`")) {
      std::string raw(consume(rest_.find('`')));
      if (!take("`")) fail("unterminated raw quoted string");
      return raw;
    }
    // HCL's strings have Go's escapes.
    const Result<hcl::Token> token = hcl::Lexer(rest_).next();
    if (!token.ok()) {
      fail("unterminated quoted string, or an invalid escape (write a backslash as \\\\)");
      return {};
    }
    consume(token->source.size());
    return token->text;
  }

  std::string_view rest_;
  int open_ranges_ = 0;
  Status status_;
};

}  // namespace

Result<std::vector<Action>> parse_template(std::string_view text) {
  if (text.size() > kMaxSize)
    return invalid_argument("the template is longer than " + std::to_string(kMaxSize) + " bytes");
  return TemplateParser(text).parse();
}

}  // namespace discovery::config::tmpl
