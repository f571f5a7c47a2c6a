#pragma once

/// \file
/// Decides what each kind of proxy needs. Pure.

#include "lib/agent/proxycfg/manager.h"
#include "lib/agent/proxycfg/reader.h"

namespace discovery::proxycfg {

/// The result is usable only if `reader` is complete afterwards.
Snapshot build_snapshot(const Registration& registration, const AgentSettings& settings, Reader& reader);

}  // namespace discovery::proxycfg
