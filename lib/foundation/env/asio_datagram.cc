#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cassert>
#include <cerrno>
#include <utility>

#include <asio/buffer.hpp>
#include <asio/error.hpp>
#include <asio/generic/stream_protocol.hpp>

#include "lib/foundation/env/asio_loop.h"
#include "lib/foundation/env/posix.h"
#include "lib/foundation/env/posix_sockets.h"
#include "lib/foundation/env/reactor.h"
#include "lib/foundation/os/sockets.h"

namespace discovery::env {
namespace {

/// How many datagrams are taken before others on the loop get their turn.
constexpr int kBatch = 64;

class Receiver final : public base::LocalCounted<Receiver> {
 public:
  Receiver(AsioLoop& loop, UniqueFd fd, const Endpoint& at)
      : loop_(loop.shared_from_this()),
        socket_(loop.io),
        local_(local_endpoint(fd.get(), at)),
        ipv6_wildcard_(local_endpoint(fd.get()).address == "::") {
    asio::error_code error;
    assign_handle(socket_, fd.get(), error);
    if (!error) fd.release();
  }

  bool watched() const noexcept { return socket_.is_open(); }
  const Endpoint& local() const noexcept { return local_; }

  void start(DatagramSocket::Received received) {
    received_ = std::move(received);
    wait();
  }

  void send(const Endpoint& to, std::string_view bytes) {
    Result<SocketAddress> address = to_socket_address(to);
    // On macOS a dual-stack socket takes IPv4 addresses only in mapped form.
    if (address && address->family() == AF_INET && ipv6_wildcard_)
      address = to_socket_address({"::ffff:" + to.address, to.port});
    if (!address) return;
    // A full buffer or a refusal loses the datagram, as the network might.
    (void)::sendto(handle_of(socket_), bytes.data(), static_cast<socklen_t>(bytes.size()), MSG_NOSIGNAL,
                   address->get(), address->length);
  }

  void on_refused(UniqueFunction<void()> refused) { refused_ = std::move(refused); }

  void stop() {
    asio::error_code ignored;
    socket_.close(ignored);
    received_ = nullptr;
    refused_ = nullptr;
  }

 private:
  void wait() {
    socket_.async_wait(Descriptor::wait_read,
                       [self = base::Ref<Receiver>::share(this)](const asio::error_code& error) {
                         if (!error) self->receive_some();
                       });
  }

  void receive_some() {
    for (int i = 0; i < kBatch && socket_.is_open(); ++i) {
      SocketAddress peer;
      const ssize_t size = os::receive_datagram(handle_of(socket_), buffer_, peer.get(), &peer.length);
      if (size < 0 && errno == EAGAIN) break;
      if (size < 0) {  // an ICMP error of an earlier send
        if (errno == ECONNREFUSED && refused_) {
          UniqueFunction<void()> refused = std::move(refused_);
          loop_->turn([&refused] { refused(); });
        }
        continue;
      }
      datagram_.peer = to_endpoint(peer);
      datagram_.bytes.assign(buffer_.data(), static_cast<std::size_t>(size));
      loop_->turn([this] {
        DatagramSocket::Received received = std::move(received_);
        received(datagram_);
        if (socket_.is_open()) received_ = std::move(received);
      });
    }
    if (socket_.is_open()) wait();
  }

  const std::shared_ptr<AsioLoop> loop_;
  Descriptor socket_;
  const Endpoint local_;
  const bool ipv6_wildcard_;
  DatagramSocket::Received received_;
  UniqueFunction<void()> refused_;
  Datagram datagram_;  // kept for its capacity
  std::array<char, 65536> buffer_;
};

class AsioDatagramSocket final : public DatagramSocket {
 public:
  explicit AsioDatagramSocket(base::Ref<Receiver> receiver) : receiver_(std::move(receiver)) {}
  AsioDatagramSocket(const AsioDatagramSocket&) = delete;
  AsioDatagramSocket& operator=(const AsioDatagramSocket&) = delete;
  ~AsioDatagramSocket() override { receiver_->stop(); }

  void start(Received received) override { receiver_->start(std::move(received)); }
  void send(const Endpoint& to, std::string_view bytes) override { receiver_->send(to, bytes); }
  void on_refused(UniqueFunction<void()> refused) override { receiver_->on_refused(std::move(refused)); }
  const Endpoint& local() const override { return receiver_->local(); }

 private:
  base::Ref<Receiver> receiver_;
};

}  // namespace

Result<std::unique_ptr<DatagramSocket>> make_asio_datagram(AsioLoop& loop, const Endpoint& at,
                                                           const ListenOptions& options) {
  Result<UniqueFd> fd = open_datagram(at, options);
  if (!fd) return fd.status();
  auto receiver = base::Ref<Receiver>::share(new Receiver(loop, std::move(*fd), at));
  if (!receiver->watched()) return Status(Code::kUnavailable, "cannot poll the socket of " + at.to_string());
  return std::unique_ptr<DatagramSocket>(std::make_unique<AsioDatagramSocket>(std::move(receiver)));
}

}  // namespace discovery::env
