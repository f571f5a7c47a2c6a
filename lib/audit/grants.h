#pragma once

/// \file
/// What the audit log says of credentials and rights. It reads what was stored or signed, and not what the
/// caller asked for. Pure.

#include <string>

#include "lib/audit/event.h"
#include "lib/model/acl/acl.h"

namespace discovery::audit {

/// Adds the record's ID, its holder, and a change for each of its rights.
void describe_grants(const model::AclRecord& record, Event& event);
/// Makes the identity in a PEM certificate the target, or the holder if there is a target already.
void describe_certificate(const std::string& certificate, Event& event);

}  // namespace discovery::audit
