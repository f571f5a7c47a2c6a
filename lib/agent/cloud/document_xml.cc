// read_xml(), apart from the other readers so that they do not need Expat.

#include <expat.h>

#include <limits>
#include <memory>

#include "lib/agent/cloud/document.h"
#include "lib/agent/cloud/node_builder.h"
#include "lib/foundation/base/strings.h"

namespace discovery::cloud {
namespace {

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

}  // namespace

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

}  // namespace discovery::cloud
