#include "lib/backends/dns_driver/dns_exchange.h"

#include <algorithm>
#include <utility>

namespace discovery::backends {
namespace {

constexpr Duration kAttemptTimeout = std::chrono::seconds(2);
constexpr std::size_t kMinAttempts = 2;
/// Consul drops records that do not fit without setting the truncation bit.
constexpr std::size_t kNearlyFullBytes = kUdpPayloadBytes * 2 / 3;

std::string name_of(dns::Rcode code) {
  if (code == dns::Rcode::kServerFailure) return "SERVFAIL";
  return code == dns::Rcode::kRefused ? "REFUSED" : "response code " + std::to_string(static_cast<int>(code));
}

}  // namespace

DnsExchange::DnsExchange(env::Env& env, health::Dialer& dialer, std::vector<HostPort> servers,
                         dns::QuestionEntry question, Callback<dns::Message> done)
    : env_(env),
      dialer_(dialer),
      servers_(std::move(servers)),
      question_(std::move(question)),
      done_(std::move(done)),
      timer_(env.make_timer()) {
  then([this] { begin_attempt(); });
}

void DnsExchange::begin_attempt() {
  socket_.reset();
  stream_.reset();
  id_ = static_cast<std::uint16_t>(env_.random().next());
  timer_->start(kAttemptTimeout, [this] { fail_attempt(Code::kUnavailable, "no valid response"); });
  dialing_ = dialer_.find(servers_[server_index()].host, kAttemptTimeout,
                          [this](const Result<health::Dialer::Addresses>& addresses) {
                            if (!addresses.ok())
                              return fail_attempt(Code::kUnavailable, addresses.status().message());
                            send_datagram(addresses->front());
                          });
}

/// A new socket for each query gives it a random port.
void DnsExchange::send_datagram(const std::string& address) {
  server_ = {address, servers_[server_index()].port};
  auto socket = env_.bind({address.find(':') == std::string::npos ? "0.0.0.0" : "::", 0}, {.peer = server_});
  if (!socket.ok()) return fail_attempt(Code::kUnavailable, socket.status().message());
  socket_ = *std::move(socket);
  socket_->on_refused([this] { fail_attempt(Code::kUnavailable, "connection refused"); });
  socket_->start([this](const env::Datagram& datagram) { on_datagram(datagram.bytes); });
  socket_->send(server_, encode_query(id_, question_, edns_));
}

void DnsExchange::on_datagram(const std::string& bytes) {
  std::optional<dns::Message> response = decode_response(bytes, id_, question_);
  if (!response) return;
  const bool truncated = (response->flags & dns::kTruncatedFlag) != 0;
  if (!truncated && bytes.size() < kNearlyFullBytes) return on_response(*std::move(response));
  if (!truncated) large_ = std::move(response);
  then([this] { connect(); });
}

void DnsExchange::connect() {
  socket_.reset();
  timer_->start(kAttemptTimeout, [this] { fail_attempt(Code::kUnavailable, "no response over TCP"); });
  dialing_ = dialer_.dial(
      server_.address, server_.port, kAttemptTimeout, [this](Result<std::unique_ptr<env::Stream>> stream) {
        if (!stream.ok()) return fail_attempt(Code::kUnavailable, stream.status().message());
        stream_ = *std::move(stream);
        const std::string query = encode_query(id_, question_, false);
        out_ = std::string{static_cast<char>(query.size() >> 8), static_cast<char>(query.size())} + query;
        in_.clear();
        const std::string_view piece = out_;
        stream_->write({&piece, 1}, [](const Status&) {});  // the read reports a broken connection
        read_stream();
      });
}

void DnsExchange::read_stream() {
  stream_->read_some(buffer_, [this](const Result<std::size_t>& size) {
    if (!size.ok() || *size == 0)
      return fail_attempt(Code::kUnavailable, "the connection ended before the response");
    in_.append(buffer_.data(), *size);
    const dns::Bytes raw = dns::bytes_of(in_);
    if (raw.size() < dns::kLengthBytes) return read_stream();
    const std::size_t length = std::size_t{raw[0]} << 8 | raw[1];
    if (raw.size() < dns::kLengthBytes + length) return read_stream();
    std::optional<dns::Message> response =
        decode_response(in_.substr(dns::kLengthBytes, length), id_, question_);
    if (!response) return fail_attempt(Code::kUnavailable, "malformed response");
    if ((response->flags & dns::kTruncatedFlag) != 0)
      return fail_attempt(Code::kResourceExhausted, "the records do not fit into a DNS message");
    on_response(*std::move(response));
  });
}

void DnsExchange::on_response(dns::Message response) {
  const dns::Rcode code = response.rcode();
  if (code == dns::Rcode::kFormatError && std::exchange(edns_, false))
    return then([this] { begin_attempt(); });
  const bool lacks_srv = code == dns::Rcode::kNotImplemented && question_.type == dns::Type::kSrv;
  if (code != dns::Rcode::kNoError && code != dns::Rcode::kNameError && !lacks_srv)
    return fail_attempt(Code::kFailedPrecondition, name_of(code));
  const bool knows = (response.flags & (dns::kAuthoritativeFlag | dns::kRecursionAvailableFlag)) != 0;
  if (code == dns::Rcode::kNoError && response.answers.empty() && !knows)
    return fail_attempt(Code::kFailedPrecondition, "the server is neither authoritative nor recursive");
  then([this, response = std::move(response)]() mutable {
    std::exchange(done_, nullptr)(std::move(response));
  });
}

void DnsExchange::fail_attempt(Code code, const std::string& problem) {
  if (large_ && code == Code::kUnavailable) return on_response(*std::exchange(large_, std::nullopt));
  // A server's error says more than another server's silence.
  if (failure_.ok() || failure_.code() == Code::kUnavailable || code != Code::kUnavailable)
    failure_ =
        in_context("looking up " + question_.name.to_text() + " at " + servers_[server_index()].to_string(),
                   {code, problem});
  then([this] {
    if (++attempts_ < std::max(kMinAttempts, servers_.size())) return begin_attempt();
    std::exchange(done_, nullptr)(Status(failure_));
  });
}

}  // namespace discovery::backends
