#pragma once

/// \file
/// Reading the JSON answers of an agent. A member that is absent, null or of another type reads as empty, so
/// that a command works with any agent that speaks the API. Pure functions, safe from any thread.

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include <rapidjson/document.h>

#include <discovery/status.h>

#include "daemon/cli/flags.h"

namespace discovery::cli {

/// The outcome of a RapidJSON parse that consumed `consumed` bytes of `json`. Errors: kDataLoss with the
/// position and, for common mistakes, the fix.
Status json_status(std::string_view json, std::size_t consumed, rapidjson::ParseResult result);

/// The document in the body of an answer. Errors: kDataLoss, if it is no JSON.
Result<rapidjson::Document> parse_reply(std::string_view body);

/// A value as JSON text on one line; numbers beyond all doubles are null.
std::string to_text(const rapidjson::Value& value);
/// JSON text in another layout: on one line, or indented by four spaces; numbers stay as they are spelled.
/// Errors: kDataLoss, if it is no JSON.
Result<std::string> lay_out(std::string_view json, bool pretty);

/// A member of an object; null if it is absent or `object` is none.
const rapidjson::Value* find_member(const rapidjson::Value& object, const char* member);
/// Gives the members of a user's object the spelling of `names`, which they match in any case, as in Go. The
/// names are literals. Returns the members that match none.
std::vector<std::string> respell_members(rapidjson::Value& object, std::initializer_list<const char*> names);
/// A member's text.
std::string text_of(const rapidjson::Value& object, const char* member);
/// A member's number; 0 if it is negative or has a fraction.
std::uint64_t number_of(const rapidjson::Value& object, const char* member);
/// A member's pairs of texts.
KeyValues pairs_of(const rapidjson::Value& object, const char* member);
/// The texts in an array.
std::vector<std::string> texts_in(const rapidjson::Value& array);

/// "true" if the member is true, otherwise "false".
std::string truth_of(const rapidjson::Value& record, const char* member);

}  // namespace discovery::cli
