#include "lib/agent/remote/connector.h"

#include <string>

namespace discovery::remote {

std::unique_ptr<Connector::Attempt> Connector::connect(const ServerUrl& url,
                                                       const health::Preference& preference,
                                                       std::string_view protocols, Duration timeout,
                                                       Done done) {
  auto attempt = std::make_unique<Attempt>();
  auto on_dialed = [this, &state = *attempt, &url, protocols, timeout,
                    done = std::move(done)](Result<std::unique_ptr<env::Stream>> stream) mutable {
    if (stream.ok()) state.address = (*stream)->remote().address;
    if (!stream.ok() || !url.tls) return done(std::move(stream));
    if (!tls_) return done(Status(Code::kUnavailable, "tls: TLS is not available"));
    const std::string& host = url.host.empty() ? url.authority : url.host;
    const std::string& name = options_.tls_server_name.empty() ? host : options_.tls_server_name;
    state.handshake =
        tls::connect(env_, *std::move(stream), tls_, {name, protocols}, timeout, std::move(done));
  };
  if (url.host.empty()) {
    env_.connect({url.socket, 0}, timeout, attempt->lifetime.guard(std::move(on_dialed)));
  } else {
    attempt->dial = dialer_.dial(url.address.empty() ? url.host : url.address, url.port, timeout,
                                 std::move(on_dialed), nullptr, preference);
  }
  return attempt;
}

}  // namespace discovery::remote
