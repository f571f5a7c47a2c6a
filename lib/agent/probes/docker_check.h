#pragma once

#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/net/dial/opening.h"

namespace discovery::health {

/// Where the API of a Docker engine is (https://docs.docker.com/reference/api/engine/).
struct DockerHost {
  Route route;
  std::string address;    ///< as it stands in URLs of messages
  std::string authority;  ///< for the Host field
};

/// From "unix:///path" or "tcp://host:port", as in the variable DOCKER_HOST; empty: the engine of this
/// machine. kInvalidArgument with Consul's text. Pure.
Result<DockerHost> parse_docker_host(std::string_view text);

}  // namespace discovery::health
