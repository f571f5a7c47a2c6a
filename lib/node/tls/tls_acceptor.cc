#include "lib/node/tls/tls_acceptor.h"

#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/net/tls/server_name.h"

namespace discovery::node {

void TlsAcceptor::accept(std::unique_ptr<env::Stream> stream, const PortTls& port, Secured secured) {
  const env::Endpoint remote = stream->remote();
  if (!port.context && !port.peering)
    return warn(remote, "it uses TLS, but this agent has no cert_file or issued certificate for that port");
  if (!port.context || !port.peering)
    return shake_hands(std::move(stream), port, !port.context, std::move(secured));
  const std::uint64_t number = next_number();
  handshakes_[number] = tls::peek_server_name(
      env_, std::move(stream), port.timeout,
      [this, number, remote, port, secured = std::move(secured)](Result<std::unique_ptr<env::Stream>> rewound,
                                                                 std::string_view name) {
        end(number);
        if (!rewound.ok()) return warn(remote, rewound.status().message());
        shake_hands(*std::move(rewound), port, base::equal_ignoring_case(name, port.peering_name), secured);
      });
}

void TlsAcceptor::shake_hands(std::unique_ptr<env::Stream> stream, const PortTls& port, bool is_peer,
                              Secured secured) {
  const env::Endpoint remote = stream->remote();
  const std::uint64_t number = next_number();
  handshakes_[number] = tls::accept(
      env_, std::move(stream), is_peer ? port.peering : port.context, port.timeout,
      [this, number, remote, is_peer,
       secured = std::move(secured)](Result<std::unique_ptr<env::Stream>> result) {
        end(number);
        result.ok() ? secured(*std::move(result), is_peer) : warn(remote, result.status().message());
      });
}

std::uint64_t TlsAcceptor::next_number() {
  if (handshakes_.size() >= limit_) push_out();
  ++pending_;
  return ++last_number_;
}

void TlsAcceptor::end(std::uint64_t number) { pending_ -= handshakes_.erase(number); }

void TlsAcceptor::push_out() {
  if (!handshakes_.empty()) end(handshakes_.begin()->first);
}

void TlsAcceptor::warn(const env::Endpoint& remote, const std::string& cause) {
  if (warnings_.allow(env_.clock().monotonic()))
    env_.log().write(Level::kWarn, "agent.tls",
                     "rejected a connection from " + remote.to_string() + ": " + cause);
}

}  // namespace discovery::node
