#pragma once

#include "lib/frontend/http/site.h"

namespace discovery::ui {

/// The web interface that was built in (ui/, cmake/DiscoveryUi.cmake); without files if the tools for it were
/// not there.
http::SiteBundle bundle();

}  // namespace discovery::ui
