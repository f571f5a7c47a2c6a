#pragma once

/// \file
/// The verified subject of a login. It is stored as the last line of the token's description, so that Consul
/// and earlier releases replicate and restore it. The HTTP API shows the description without it. Pure.

#include <string_view>

#include "lib/model/acl/acl.h"

namespace discovery::model {

/// Empty unless the token comes from a login.
std::string_view login_subject(const AclToken& token);
/// The description without the subject.
std::string_view plain_description(const AclToken& token);
/// Replaces the subject of a token that has an auth method. It is cut to 256 bytes and one line.
void set_login_subject(AclToken& token, std::string_view subject);

}  // namespace discovery::model
