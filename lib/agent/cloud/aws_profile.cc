#include "lib/agent/cloud/aws_profile.h"

#include <algorithm>
#include <utility>

#include "lib/agent/cloud/lookup.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/user_text.h"

namespace discovery::cloud {
namespace {

/// A comment starts the line or follows white space.
std::string_view without_comment(std::string_view line) {
  for (std::size_t i = 0; i < line.size(); ++i) {
    if ((line[i] == '#' || line[i] == ';') && (i == 0 || line[i - 1] == ' ' || line[i - 1] == '\t'))
      return line.substr(0, i);
  }
  return line;
}

std::string_view without_quotes(std::string_view text) {
  text = base::trim(text);
  const bool quoted = text.size() >= 2 && text.front() == text.back() && (text[0] == '"' || text[0] == '\'');
  return quoted ? text.substr(1, text.size() - 2) : text;
}

std::string_view profile_of_section(std::string_view section) {
  section = base::trim(section);
  const bool has_prefix = section.starts_with("profile ") || section.starts_with("profile\t");
  return without_quotes(has_prefix ? section.substr(section.find_first_of(" \t")) : section);
}

bool is_ascii(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](unsigned char c) { return c < 0x80; });
}

}  // namespace

std::string AwsProfile::operator[](const std::string& key) const {
  const auto found = settings.find(key);
  return found == settings.end() ? std::string() : found->second;
}

Result<AwsProfile> parse_aws_profile(std::string_view text, const std::string& name) {
  constexpr std::size_t kNone = std::string_view::npos;
  AwsProfile profile{.name = name};
  bool in_section = false, selected = false;
  std::size_t number = 0, parent_indent = kNone;  // a key without a value may have nested settings
  const auto error = [&](const char* cause) {
    return invalid_argument("line " + std::to_string(number) + ": " + cause);
  };
  for (const std::string_view raw : base::split(text, '\n')) {
    ++number;
    const std::string_view line = base::trim(without_comment(raw));
    if (line.empty()) continue;
    if (line.starts_with('[')) {
      if (line.find(']') == kNone) return error("missing ']'");
      selected = profile_of_section(line.substr(1, line.find(']') - 1)) == name;
      profile.defined = profile.defined || selected;
      in_section = true;
      parent_indent = kNone;
      continue;
    }
    if (!in_section) return error("expected a section such as [default]");
    const std::size_t indent = raw.find_first_not_of(" \t");
    if (!selected || indent > parent_indent) continue;
    const std::size_t separator = line.find_first_of("=:");
    if (separator == kNone) return error("expected key = value");
    const std::string key = base::to_lower(base::trim(line.substr(0, separator)));
    const std::string_view value = without_quotes(line.substr(separator + 1));
    if (!is_ascii(key) || (key.starts_with("aws_") && !is_ascii(value)))
      return error("a character is not ASCII; look for typographic quotes and invisible spaces");
    parent_indent = value.empty() ? indent : kNone;
    profile.settings[key] = value;
  }
  return profile;
}

Result<AwsProfile> load_aws_profile(const Variables& variables, env::Files& files) {
  AwsProfile profile;
  if (const std::string name = variables["AWS_PROFILE"]; !name.empty()) profile.name = name;
  constexpr std::pair<const char*, const char*> kSources[] = {
      {"AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"}, {"AWS_CONFIG_FILE", "~/.aws/config"}};
  for (const auto& [variable, default_path] : kSources) {
    const std::string named = variables[variable];
    const std::string path = variables.expand_home(named.empty() ? default_path : named);
    const Result<std::string> bytes = files.read(path, kMaxFileBytes);
    const Code code = bytes.status().code();
    // A service often has a HOME that it may not read.
    if (code == Code::kNotFound || (!bytes.ok() && named.empty() && code != Code::kResourceExhausted))
      continue;
    const Result<std::string> text = base::decode_user_file(path, bytes);
    if (!text.ok()) return text.status();
    Result<AwsProfile> part = parse_aws_profile(*text, profile.name);
    if (!part.ok()) return prefixed(path, part.status());
    // A session token is valid only with the key that it was issued for.
    if (!profile["aws_access_key_id"].empty()) part->settings.erase("aws_session_token");
    profile.settings.merge(part->settings);
    profile.defined = profile.defined || part->defined;
  }
  return profile;
}

}  // namespace discovery::cloud
