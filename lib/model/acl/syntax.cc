#include "lib/model/acl/syntax.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/hcl/hcl.h"

namespace discovery::acl {
namespace {

using TokenType = hcl::Token::Type;
using NodeKind = SyntaxNode::Kind;

constexpr std::string_view kBlank = " \t\r\n";

/// Splits JSON into HCL's tokens: a colon is kAssign, and null is kIdent.
class JsonLexer {
 public:
  explicit JsonLexer(std::string_view text) : rest_(text) {}

  Result<hcl::Token> next() {
    constexpr std::string_view kSymbols = "{}[],:";
    constexpr TokenType kTypes[] = {TokenType::kLeftBrace,    TokenType::kRightBrace, TokenType::kLeftBracket,
                                    TokenType::kRightBracket, TokenType::kComma,      TokenType::kAssign};
    take(rest_.find_first_not_of(kBlank));
    hcl::Token token{.position = {0, 0}};
    if (rest_.empty()) return token;
    if (const std::size_t symbol = kSymbols.find(rest_.front()); symbol != std::string_view::npos) {
      token.type = kTypes[symbol];
      take(1);
      return token;
    }
    token.source = take(rest_.front() == '"' ? string_size() : rest_.find_first_of("{}[],:\" \t\r\n"));
    const Result<hcl::Value> value = hcl::parse_json(token.source);
    if (!value.ok()) return value.status();
    token.type = TokenType::kIdent;
    if (value->as_bool() != nullptr) token.type = TokenType::kBool;
    if (value->as_int() != nullptr) token.type = TokenType::kNumber;
    if (value->as_double() != nullptr) token.type = TokenType::kFloat;
    if (const std::string* text = value->as_string()) {
      token.type = TokenType::kString;
      token.text = *text;
    }
    return token;
  }

 private:
  std::string_view take(std::size_t size) {
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  std::size_t string_size() const {
    std::size_t at = 1;
    while (at < rest_.size() && rest_[at] != '"') at += rest_[at] == '\\' ? 2U : 1U;
    return at + 1;
  }

  std::string_view rest_;
};

/// What both grammars share. They only accept or reject; lib/foundation/hcl words the error.
template <class Lexer>
class TokenReader {
 public:
  TokenReader(std::string_view text, PolicySyntax& out) : lexer_(text), out_(out) {}

  /// After a failure the text appears to end.
  TokenType next() {
    Result<hcl::Token> token = failed ? hcl::Token() : lexer_.next();
    failed = failed || !token.ok();
    token_ = failed ? hcl::Token() : *std::move(token);
    return token_.type;
  }
  bool at(TokenType type) const { return token_.type == type; }
  std::string_view keep_text() {
    const bool quoted = at(TokenType::kString) || at(TokenType::kHeredoc);
    return out_.strings.emplace_back(quoted ? std::move(token_.text) : std::string(token_.source));
  }
  /// Starts `node` at the current token; false if no value begins there.
  bool begin_value(SyntaxNode& node, int depth) {
    node.position = token_.position;
    if (at(TokenType::kString) || at(TokenType::kHeredoc) || at(TokenType::kNumber)) {
      node.kind = NodeKind::kText;
      node.text = keep_text();
    } else if (at(TokenType::kBool) || at(TokenType::kFloat)) {
      node.kind = NodeKind::kOther;
    } else if (at(TokenType::kLeftBrace) || at(TokenType::kLeftBracket)) {
      node.kind = at(TokenType::kLeftBrace) ? NodeKind::kObject : NodeKind::kList;
      failed = failed || depth > hcl::kMaxDepth;
    } else {
      return false;
    }
    failed = failed || ++values_ > hcl::kMaxValues;
    return !failed;
  }
  void add_key(SyntaxNode& node) {
    node.keys.push_back(keep_text());
    failed = failed || std::ssize(node.keys) > hcl::kMaxDepth;
  }

  bool failed = false;
  bool tolerated = false;  ///< see PolicySyntax::tolerated

 private:
  Lexer lexer_;
  PolicySyntax& out_;
  hcl::Token token_{};
  std::size_t values_ = 0;
};

/// Each function stops on the last token of what it reads.
class HclGrammar : public TokenReader<hcl::Lexer> {
 public:
  using TokenReader::TokenReader;

  bool document(SyntaxNode& root) { return members(root, 0) && !failed; }

 private:
  bool members(SyntaxNode& object, int depth) {
    const TokenType end = depth == 0 ? TokenType::kEof : TokenType::kRightBrace;
    for (next(); !at(end);) {
      SyntaxNode member;
      for (; at(TokenType::kIdent) || at(TokenType::kString); next()) add_key(member);
      if (member.keys.size() == 1 && at(TokenType::kAssign)) {
        if (next() == end) {  // an assignment without a value swallows the brace
          tolerated = true;
          return next() == end;
        }
      } else if (member.keys.empty() || !at(TokenType::kLeftBrace)) {
        return false;
      }
      if (!value(member, depth + 1)) return false;
      object.children.push_back(std::move(member));
      if (next() == TokenType::kComma) next();
    }
    return true;
  }

  bool value(SyntaxNode& node, int depth) {
    if (!begin_value(node, depth)) return false;
    if (node.kind == NodeKind::kObject) return members(node, depth);
    if (node.kind != NodeKind::kList) return true;
    for (bool separated = true; next() != TokenType::kRightBracket;) {
      if (!at(TokenType::kComma) && !(separated && value(node.children.emplace_back(), depth + 1)))
        return false;
      separated = at(TokenType::kComma) || at(TokenType::kRightBracket);
    }
    return true;
  }
};

/// The JSON of HCL 1 allows trailing commas, and any token but a comma closes an object.
class JsonGrammar : public TokenReader<JsonLexer> {
 public:
  using TokenReader::TokenReader;

  bool document(SyntaxNode& root) {
    next();
    if (!members(root, 0) || failed) return false;
    if (next() != TokenType::kEof || failed) tolerated = true;
    flatten_members(root);
    return true;
  }

 private:
  bool members(SyntaxNode& object, int depth) {
    do {
      SyntaxNode member;
      while (next() == TokenType::kString) add_key(member);
      if (member.keys.empty() && at(TokenType::kRightBrace)) return true;
      if (member.keys.size() != 1) tolerated = true;
      const bool assigned = !member.keys.empty() && at(TokenType::kAssign);
      if (assigned) next();
      if (!assigned || !value(member, depth + 1)) {
        tolerated = true;
        return at(TokenType::kRightBrace) || at(TokenType::kEof);
      }
      object.children.push_back(std::move(member));
    } while (next() == TokenType::kComma);
    if (!at(TokenType::kRightBrace)) tolerated = true;
    return true;
  }

  bool value(SyntaxNode& node, int depth) {
    if (!begin_value(node, depth)) {
      node.kind = NodeKind::kNull;
      return at(TokenType::kIdent);
    }
    if (node.kind == NodeKind::kObject) return members(node, depth);
    while (node.kind == NodeKind::kList && next() != TokenType::kRightBracket) {
      if (at(TokenType::kEof)) failed = true;
      if (at(TokenType::kComma) || at(TokenType::kBool)) continue;
      if (!value(node.children.emplace_back(), depth + 1)) return false;
    }
    return true;
  }

  static void flatten_members(SyntaxNode& object) {
    for (SyntaxNode& member : std::exchange(object.children, {})) flatten(std::move(member), object.children);
  }

  /// A list or an object that holds only objects stands for one block for each of them.
  static void flatten(SyntaxNode node, std::vector<SyntaxNode>& out) {
    const auto is_object = [](const SyntaxNode& child) { return child.kind == NodeKind::kObject; };
    if (node.children.empty() || !std::all_of(node.children.begin(), node.children.end(), is_object)) {
      if (is_object(node)) flatten_members(node);
      out.push_back(std::move(node));
      return;
    }
    constexpr std::size_t kMeaningfulKeys = 4;  // more labels do not change a rule
    node.keys.resize(std::min(node.keys.size(), kMeaningfulKeys));
    for (SyntaxNode& child : node.children) {
      child.keys.insert(child.keys.begin(), node.keys.begin(), node.keys.end());
      flatten(std::move(child), out);
    }
  }
};

Status syntax_error(std::string_view text) {
  const Result<hcl::Value> parsed = hcl::parse_hcl(text);
  return parsed.ok() ? invalid_argument("expected HCL or JSON in UTF-8, without a byte order mark")
                     : parsed.status();
}

template <class Grammar>
Status parse_with(std::string_view text, PolicySyntax& out) {
  Grammar grammar(text, out);
  if (!grammar.document(out.root)) return syntax_error(text);
  if (grammar.tolerated) out.tolerated = syntax_error(text);
  return {};
}

}  // namespace

Status parse_policy_syntax(std::string_view text, PolicySyntax& out) {
  if (text.size() > hcl::kMaxInput) return syntax_error(text);
  const std::size_t first = text.find_first_not_of(kBlank);
  if (first != std::string_view::npos && text[first] == '{') return parse_with<JsonGrammar>(text, out);
  std::string clean;  // as hcl::Lexer requires it
  for (std::string_view rest = text; !rest.empty();) {
    const base::Rune rune = base::decode_rune(rest);
    if (!rune.valid || rest.front() == '\0') return syntax_error(text);
    if (!rest.starts_with("\r\n")) clean += rest.substr(0, rune.length);
    rest.remove_prefix(rune.length);
  }
  return parse_with<HclGrammar>(clean, out);
}

}  // namespace discovery::acl
