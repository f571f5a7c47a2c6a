#include "lib/agent/cloud/document.h"

#include <expat.h>
#include <yaml.h>

#include <deque>
#include <limits>
#include <memory>
#include <set>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"

namespace discovery::cloud {
namespace {

constexpr const char* kTooComplex = "too many values, or nested too deeply";

const Node& absent_node() {
  static const Node node;
  return node;
}

/// Builds a tree within the limits.
class NodeBuilder {
 public:
  /// Starts a child of the current node. False beyond a limit.
  bool open(std::string_view name) {
    path_.push_back({.name = std::string(name)});
    return ++count_ <= kMaxDocumentNodes && path_.size() <= kMaxDocumentDepth + 1;
  }
  std::string& text() { return path_.back().text; }
  void close() {
    path_[path_.size() - 2].children.push_back(std::move(path_.back()));
    path_.pop_back();
  }
  Node finish() { return path_[0].children.empty() ? Node() : std::move(path_[0].children[0]); }

 private:
  std::vector<Node> path_{Node()};
  std::size_t count_ = 0;
};

bool add_json(NodeBuilder& builder, std::string_view name, codec::Value value) {
  using codec::Kind;
  if (!builder.open(name)) return false;
  const Kind kind = value.kind();
  if (kind == Kind::kString || kind == Kind::kDigits) builder.text() = value.text();
  if (kind == Kind::kBool) builder.text() = value.truth() ? "true" : "false";
  if (kind == Kind::kArray || kind == Kind::kObject) {
    codec::Value child = value.first();
    for (std::size_t i = 0; i < value.size(); ++i, child = child.next()) {
      const std::string_view key = kind == Kind::kObject ? std::exchange(child, child.next()).text() : "";
      if (!add_json(builder, key, child)) return false;
    }
  }
  builder.close();
  return true;
}

/// The state and callbacks of one run of Expat.
struct XmlReader {
  XML_Parser parser;
  NodeBuilder builder{};
  const char* refusal = nullptr;

  static XmlReader& of(void* self) { return *static_cast<XmlReader*>(self); }
  void refuse(const char* reason) {
    refusal = reason;
    XML_StopParser(parser, XML_FALSE);
  }
  static void on_start(void* self, const char* name, const char**) {
    if (!of(self).builder.open(name)) of(self).refuse(kTooComplex);
  }
  static void on_text(void* self, const char* text, int size) {
    of(self).builder.text().append(text, static_cast<std::size_t>(size));
  }
  static void on_end(void* self, const char*) {
    NodeBuilder& tree = of(self).builder;
    tree.text() = std::string(base::trim(tree.text()));
    tree.close();
  }
  static void on_doctype(void* self, const char*, const char*, const char*, int) {
    of(self).refuse("a DOCTYPE is not allowed");
  }
};

/// Turns the events of LibYAML into a tree.
class YamlReader {
 public:
  /// Returns why the event is refused, or null.
  const char* take(const yaml_event_t& event) {
    switch (event.type) {
      case YAML_ALIAS_EVENT:
        return "YAML aliases are not supported";
      case YAML_SCALAR_EVENT:
        return take_scalar({reinterpret_cast<const char*>(event.data.scalar.value), event.data.scalar.length},
                           event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE);
      case YAML_MAPPING_START_EVENT:
      case YAML_SEQUENCE_START_EVENT:
        if (expects_key()) return "a key must be a scalar";
        open_.push_back({.is_mapping = event.type == YAML_MAPPING_START_EVENT});
        return open_value() ? nullptr : kTooComplex;
      case YAML_MAPPING_END_EVENT:
      case YAML_SEQUENCE_END_EVENT:
        open_.pop_back();
        builder_.close();
        return nullptr;
      default:
        return nullptr;
    }
  }
  Node finish() { return builder_.finish(); }

 private:
  struct Container {
    bool is_mapping;
    std::set<std::string> keys{};
  };

  bool expects_key() const { return !open_.empty() && open_.back().is_mapping && key_ == nullptr; }
  bool open_value() { return builder_.open(key_ == nullptr ? "" : *std::exchange(key_, nullptr)); }

  const char* take_scalar(std::string_view text, bool plain) {
    if (expects_key()) {
      const auto [key, is_new] = open_.back().keys.emplace(text);
      key_ = &*key;
      return is_new ? nullptr : "duplicate key";
    }
    if (!open_value()) return kTooComplex;
    if (!plain || (text != "~" && !base::equal_ignoring_case(text, "null"))) builder_.text() = text;
    builder_.close();
    return nullptr;
  }

  NodeBuilder builder_;
  std::deque<Container> open_;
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

Result<Node> read_json(std::string_view text) {
  Result<codec::Tree> tree = codec::parse_json(text);
  if (!tree.ok()) return invalid_argument("invalid JSON");
  NodeBuilder builder;
  if (!add_json(builder, "", tree->root())) return invalid_argument(kTooComplex);
  return builder.finish();
}

Result<Node> read_xml(std::string_view text) {
  const std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser(XML_ParserCreate(nullptr),
                                                                       XML_ParserFree);
  if (!parser || text.size() > std::numeric_limits<int>::max()) return invalid_argument("out of memory");
  XmlReader reader{parser.get()};
  XML_SetUserData(parser.get(), &reader);
  XML_SetElementHandler(parser.get(), XmlReader::on_start, XmlReader::on_end);
  XML_SetCharacterDataHandler(parser.get(), XmlReader::on_text);
  XML_SetStartDoctypeDeclHandler(parser.get(), XmlReader::on_doctype);
  if (XML_Parse(parser.get(), text.data(), static_cast<int>(text.size()), XML_TRUE) == XML_STATUS_OK)
    return reader.builder.finish();
  if (reader.refusal != nullptr) return invalid_argument(reader.refusal);
  return invalid_argument(std::string("invalid XML: ") + XML_ErrorString(XML_GetErrorCode(parser.get())));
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
