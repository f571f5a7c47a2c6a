#pragma once

#include <string_view>

namespace discovery::model {

/// The version of Consul whose behaviour is spoken: clients and servers decide by it what they may ask.
inline constexpr std::string_view kConsulVersion = "1.16.4";

/// What is shown as the date of the build, as Consul shows it where none was set: builds are reproducible,
/// and so have no date.
inline constexpr std::string_view kBuildDate = "1970-01-01T00:00:01Z";

}  // namespace discovery::model
