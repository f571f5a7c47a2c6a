#pragma once

/// \file
/// Explicit instantiation of the JSON and MessagePack codecs, for types that several modules encode.

#include <map>
#include <string>
#include <vector>

#include "lib/foundation/base/text.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/foundation/codec/record_reader.h"

/// Use at namespace scope in `discovery`: with `extern template` after the type's describe(), and with
/// `template` in exactly one source.
// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are keywords and a type
#define DISCOVERY_CODECS(instantiate, ...)                                \
  instantiate void codec::JsonWriter::value(const __VA_ARGS__&);          \
  instantiate void codec::MsgpackWriter::value(const __VA_ARGS__&);       \
  instantiate void codec::RecordReader::read(codec::Value, __VA_ARGS__&); \
  instantiate bool codec::MsgpackReader::read(__VA_ARGS__&)
// NOLINTEND(bugprone-macro-parentheses)

namespace discovery {

DISCOVERY_CODECS(extern template, base::Labels);
DISCOVERY_CODECS(extern template, std::vector<base::Text>);
DISCOVERY_CODECS(extern template, std::vector<std::string>);
DISCOVERY_CODECS(extern template, std::map<std::string, std::string>);
DISCOVERY_CODECS(extern template, std::map<std::string, std::vector<std::string>>);

}  // namespace discovery
