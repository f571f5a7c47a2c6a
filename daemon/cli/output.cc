#include "daemon/cli/output.h"

#include <string>

#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"

namespace discovery::cli {

void OutputFormat::declare(FlagSet& flags) {
  flags.add({"format", "pretty|json", "Output format. Default: pretty."}, /*is_bool=*/false,
            [this](const std::string& value) {
              json_ = value == "json";
              return json_ || value == "pretty" ? Status() : invalid_argument("must be pretty or json");
            });
}

int print_json_text(Context& context, std::string_view json, int exit_code) {
  const Result<std::string> indented = lay_out(json, /*pretty=*/true);
  if (!indented.ok()) return fail(context, "Error printing JSON: ", indented.status());
  std::string text;
  text.reserve(indented->size());
  for (std::string_view rest = *indented; !rest.empty();) {
    const base::Rune rune = base::decode_rune(rest);
    base::append_utf8(text, rune.value);
    rest.remove_prefix(rune.length);
  }
  context.out << text << '\n';
  return exit_code;
}

int print_json(Context& context, const rapidjson::Value& value, int exit_code) {
  return print_json_text(context, to_text(value), exit_code);
}

int print_json_list(Context& context, const rapidjson::Value* list, int exit_code) {
  return print_json_text(context, list != nullptr && list->IsArray() ? to_text(*list) : "[]", exit_code);
}

}  // namespace discovery::cli
