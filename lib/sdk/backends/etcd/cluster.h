#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/net/tls/connection.h"
#include "lib/sdk/backends/driver/address_rotation.h"
#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends::etcd {

struct Credentials {
  std::shared_ptr<const tls::Context> tls{};  ///< null: plain text
  std::string server_name{};
  std::string user{};
  std::string password{};
};

/// What the clients of one agent know about their cluster. Threads: the loop's.
struct Cluster {
  /// A host of the URL.
  struct Member {
    HostPort name;
    AddressRotation addresses{};
    std::uint64_t cluster_id = 0;  ///< of its latest response
  };

  std::vector<Member> members;
  Credentials credentials;                    ///< for new connections and logins
  std::function<void()> refresh_credentials;  ///< updates them if their files have changed
  std::string probe_key;                      ///< is read to test a member
  std::size_t preferred = 0;                  ///< the member that was connected last
  std::size_t addresses_per_member = 1;       ///< the most that a name has had
  std::uint64_t id = 0;                       ///< 0 until the first response
  /// Of the credential files. Reset after a TLS failure, because they omit directories and the system's CAs.
  std::optional<std::string> loaded_versions{};
};

}  // namespace discovery::backends::etcd
