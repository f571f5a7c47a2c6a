#include "lib/agent/cloud/document.h"

#include <yaml.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <utility>

#include "lib/agent/cloud/node_builder.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"

namespace discovery::cloud {
namespace {

const Node& absent_node() {
  static const Node node;
  return node;
}

bool add_json(NodeBuilder& builder, std::string_view name, codec::Value value) {
  using codec::Kind;
  if (!builder.open(name)) return false;
  const Kind kind = value.kind();
  if (kind == Kind::kString || kind == Kind::kDigits) builder.text() = value.text();
  if (kind == Kind::kString) builder.current().style = Node::Style::kQuoted;
  if (kind == Kind::kBool) builder.text() = value.truth() ? "true" : "false";
  if (kind == Kind::kArray || kind == Kind::kObject) {
    builder.current().style = kind == Kind::kArray ? Node::Style::kList : Node::Style::kMapping;
    codec::Value child = value.first();
    for (std::size_t i = 0; i < value.size(); ++i, child = child.next()) {
      const std::string_view key = kind == Kind::kObject ? std::exchange(child, child.next()).text() : "";
      if (!add_json(builder, key, child)) return false;
    }
  }
  builder.close();
  return true;
}

/// Turns the events of LibYAML into a tree.
class YamlReader {
 public:
  /// Returns why the event is refused, or null.
  const char* take(const yaml_event_t& event) {
    switch (event.type) {
      case YAML_ALIAS_EVENT:
        return take_alias(anchor_name(event.data.alias.anchor));
      case YAML_SCALAR_EVENT: {
        const auto& scalar = event.data.scalar;
        const bool plain = scalar.style == YAML_PLAIN_SCALAR_STYLE;
        return take_scalar({.text = {reinterpret_cast<const char*>(scalar.value), scalar.length},
                            .style = plain ? Style::kPlain : Style::kQuoted},
                           anchor_name(scalar.anchor));
      }
      case YAML_MAPPING_START_EVENT:
        return open_container(Style::kMapping, anchor_name(event.data.mapping_start.anchor));
      case YAML_SEQUENCE_START_EVENT:
        return open_container(Style::kList, anchor_name(event.data.sequence_start.anchor));
      case YAML_MAPPING_END_EVENT:
      case YAML_SEQUENCE_END_EVENT:
        return close_container();
      default:
        return nullptr;
    }
  }
  Node finish() { return builder_.finish(); }

 private:
  using Style = Node::Style;
  struct Container {
    bool is_mapping;
    std::string anchor;
    bool merges = false;
    std::set<std::string> keys{};
  };
  static constexpr const char* kExpandsTooFar =
      "too many values or bytes, or nested too deeply, with aliases expanded";
  static constexpr const char* kKeyIsNoScalar = "a key must be a scalar";
  static constexpr std::string_view kMergeKey = "<<";

  static std::string anchor_name(const yaml_char_t* name) {
    return name == nullptr ? "" : reinterpret_cast<const char*>(name);
  }
  bool expects_key() const { return !open_.empty() && open_.back().is_mapping && key_ == nullptr; }
  bool open_value() { return builder_.open(key_ == nullptr ? "" : *std::exchange(key_, nullptr)); }

  /// Remembers `node` for later aliases. False beyond a limit.
  bool define(const std::string& anchor, const Node& node) {
    if (anchor.empty()) return true;
    if (!builder_.count_copy(node)) return false;
    anchors_[anchor] = node;
    return true;
  }

  void set_value(Node value) {
    value.name = std::move(builder_.current().name);
    builder_.current() = std::move(value);
    builder_.close();
  }

  const char* take_scalar(Node scalar, const std::string& anchor) {
    if (!define(anchor, scalar)) return kExpandsTooFar;
    const bool plain = scalar.style == Style::kPlain;
    if (expects_key()) {
      open_.back().merges |= plain && scalar.text == kMergeKey;
      const auto [key, is_new] = open_.back().keys.emplace(std::move(scalar.text));
      key_ = &*key;
      return is_new ? nullptr : "duplicate key";
    }
    if (!open_value()) return kTooComplex;
    if (plain && (scalar.text == "~" || base::equal_ignoring_case(scalar.text, "null"))) scalar.text.clear();
    set_value(std::move(scalar));
    return nullptr;
  }

  const char* take_alias(const std::string& anchor) {
    const auto found = anchors_.find(anchor);
    if (found == anchors_.end()) return "an alias must follow the complete value with its anchor";
    const Node& value = found->second;
    if (value.style == Style::kPlain || value.style == Style::kQuoted)
      return builder_.count_copy(value) ? take_scalar(value, "") : kExpandsTooFar;
    if (expects_key()) return kKeyIsNoScalar;
    if (!open_value() || !builder_.count_copy(value)) return kExpandsTooFar;
    set_value(value);
    return nullptr;
  }

  const char* open_container(Style style, const std::string& anchor) {
    if (expects_key()) return kKeyIsNoScalar;
    anchors_.erase(anchor);
    open_.push_back({.is_mapping = style == Style::kMapping, .anchor = anchor});
    if (!open_value()) return kTooComplex;
    builder_.current().style = style;
    return nullptr;
  }

  const char* close_container() {
    if (open_.back().merges && !merge(builder_.current().children, open_.back().keys))
      return "the value of << must be a mapping or a list of mappings";
    if (!define(open_.back().anchor, builder_.current())) return kExpandsTooFar;
    open_.pop_back();
    builder_.close();
    return nullptr;
  }

  /// Replaces the merge key with the members that it names. Own keys win, then those of earlier mappings.
  static bool merge(std::vector<Node>& members, std::set<std::string>& keys) {
    const auto at = std::find_if(members.begin(), members.end(),
                                 [](const Node& member) { return member.name == kMergeKey; });
    Node merged = std::move(*at);
    members.erase(at);
    for (Node& source : merged.style == Style::kList ? std::span(merged.children) : std::span(&merged, 1)) {
      if (source.style != Style::kMapping) return false;
      for (Node& member : source.children) {
        if (keys.insert(member.name).second) members.push_back(std::move(member));
      }
    }
    return true;
  }

  NodeBuilder builder_;
  std::deque<Container> open_;
  std::map<std::string, Node> anchors_;
  const std::string* key_ = nullptr;  // in open_, until its value starts
};

Status yaml_error(const yaml_mark_t& at, const std::string& problem) {
  return invalid_argument("line " + std::to_string(at.line + 1) + ": " + problem);
}

}  // namespace

const Node& Node::operator[](std::string_view key) const {
  for (const Node& child : children) {
    if (child.name == key) return child;
  }
  return absent_node();
}

const Node& Node::where(std::string_view key, std::string_view value) const {
  for (const Node& child : children) {
    if (child[key].text == value) return child;
  }
  return absent_node();
}

std::optional<bool> Node::truth() const {
  const std::string word = base::to_lower(text);
  if (word == "true" || word == "yes" || word == "on") return true;
  if (word == "false" || word == "no" || word == "off") return false;
  return std::nullopt;
}

Result<Node> read_json(std::string_view text) {
  Result<codec::Tree> tree = codec::parse_json(text);
  if (!tree.ok()) return invalid_argument("invalid JSON");
  NodeBuilder builder;
  if (!add_json(builder, "", tree->root())) return invalid_argument(kTooComplex);
  return builder.finish();
}

Result<Node> read_yaml(std::string_view text) {
  if (text.empty()) return Node();  // LibYAML asserts that its input is not null
  yaml_parser_t parser;
  if (yaml_parser_initialize(&parser) == 0) return invalid_argument("out of memory");
  const std::unique_ptr<yaml_parser_t, void (*)(yaml_parser_t*)> parser_guard(&parser, yaml_parser_delete);
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(text.data()), text.size());
  YamlReader reader;
  while (true) {
    yaml_event_t event;
    if (yaml_parser_parse(&parser, &event) == 0) {
      if (parser.problem == nullptr) return invalid_argument("out of memory");
      if (std::string_view(parser.problem).find("Unicode character escape") != std::string_view::npos) {
        // JSON is YAML, except that it escapes some characters as surrogate pairs.
        if (Result<Node> json = read_json(text); json.ok()) return json;
      }
      const char* const hint =
          parser.error == YAML_SCANNER_ERROR ? " (look for tabs, non-breaking spaces and stray text)" : "";
      return yaml_error(parser.problem_mark, std::string("invalid YAML: ") + parser.problem + hint);
    }
    const std::unique_ptr<yaml_event_t, void (*)(yaml_event_t*)> event_guard(&event, yaml_event_delete);
    if (event.type == YAML_DOCUMENT_END_EVENT || event.type == YAML_STREAM_END_EVENT) return reader.finish();
    if (const char* const refusal = reader.take(event)) return yaml_error(event.start_mark, refusal);
  }
}

}  // namespace discovery::cloud
