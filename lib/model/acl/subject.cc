#include "lib/model/acl/subject.h"

#include <string>

namespace discovery::model {
namespace {

/// A login's Meta cannot contain it, because JSON escapes line breaks.
constexpr std::string_view kSubjectLabel = "\nverified subject: ";
constexpr std::size_t kMaxSubjectBytes = 256;

}  // namespace

std::string_view plain_description(const AclToken& token) {
  const std::string_view whole = token.description;
  return token.auth_method.empty() ? whole : whole.substr(0, whole.find(kSubjectLabel));
}

std::string_view login_subject(const AclToken& token) {
  const std::string_view rest = std::string_view(token.description).substr(plain_description(token).size());
  return rest.empty() ? rest : rest.substr(kSubjectLabel.size());
}

void set_login_subject(AclToken& token, std::string_view subject) {
  token.description.resize(plain_description(token).size());
  if (subject.empty()) return;
  token.description += kSubjectLabel;
  for (const char byte : subject.substr(0, kMaxSubjectBytes))
    token.description += static_cast<unsigned char>(byte) < ' ' ? '?' : byte;
}

}  // namespace discovery::model
