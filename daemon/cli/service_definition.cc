#include "daemon/cli/service_definition.h"

#include <algorithm>
#include <utility>

namespace discovery::cli {
namespace {

using hcl::Value;

Value* find(Value::Object& object, std::string_view key) {
  const auto at =
      std::find_if(object.begin(), object.end(), [&](const hcl::Member& m) { return m.key == key; });
  return at == object.end() ? nullptr : &at->value;
}

void append(Value& list, Value::List items) {
  for (Value& item : items) list.as_list()->push_back(std::move(item));
}

}  // namespace

void fill_in(Value& definition, const Value& given) {
  Value::Object& object = *definition.as_object();
  for (const hcl::Member& member : *given.as_object()) {
    Value* const own = find(object, member.key);
    if (own == nullptr) {
      object.push_back(member);
    } else if (own->as_list() != nullptr && member.value.as_list() != nullptr) {
      append(*own, *member.value.as_list());
    } else if (own->as_object() != nullptr && member.value.as_object() != nullptr) {
      for (const hcl::Member& entry : *member.value.as_object()) {
        Value* const same = find(*own->as_object(), entry.key);
        if (same == nullptr) {
          own->as_object()->push_back(entry);
        } else {
          *same = entry.value;
        }
      }
    }
  }
}

std::string text_member(const Value& object, std::string_view key) {
  const Value* const value = object.find(key);
  const std::string* const text = value == nullptr ? nullptr : value->as_string();
  return text == nullptr ? std::string() : *text;
}

}  // namespace discovery::cli
