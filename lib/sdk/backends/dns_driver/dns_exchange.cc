#include "lib/sdk/backends/dns_driver/dns_exchange.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/os/settings.h"

namespace discovery::backends {
namespace {

constexpr std::uint16_t kSystemServerPort = 53;
constexpr int kMaxAliasQueries = 8;
/// Consul drops records that do not fit without setting the truncation bit.
constexpr std::size_t kNearlyFullBytes = kUdpPayloadBytes * 2 / 3;

std::string name_of(dns::Rcode code) {
  if (code == dns::Rcode::kServerFailure) return "SERVFAIL";
  return code == dns::Rcode::kRefused ? "REFUSED" : "response code " + std::to_string(static_cast<int>(code));
}

}  // namespace

void NameServers::configure() {
  const std::optional<std::string> settings = os::resolver_settings();
  const Result<std::string> text =
      settings ? Result<std::string>(*settings) : env.files().read("/etc/resolv.conf", std::size_t{1} << 20);
  config = read_resolver_config(text.ok() ? *text : "");
  // Once for each lookup: a dead server's share of its queries would be overdue, and their targets left out.
  if (config.rotate) preferred = rotations++;
}

DnsExchange::DnsExchange(NameServers& shared, dns::QuestionEntry question, Callback<Answer> done)
    : shared_(shared),
      timeout_(shared.config.timeout),
      servers_(shared.given),
      question_(std::move(question)),
      done_(std::move(done)),
      timer_(shared.env.make_timer()) {
  if (servers_.empty()) {
    for (const std::string& address : shared.config.servers) servers_.push_back({address, kSystemServerPort});
  }
  then([this] { begin_query(); });
}

void DnsExchange::begin_query() {
  sockets_.clear();
  large_.reset();
  failure_ = {};
  has_answer_ = false;
  attempts_ = 0;
  first_server_ = shared_.preferred;
  id_ = static_cast<std::uint16_t>(shared_.env.random().next());
  begin_attempt();
}

void DnsExchange::begin_attempt() {
  stream_.reset();
  timer_->start(timeout_, [this] { fail_attempt(Code::kUnavailable, "no valid response"); });
  dialing_ = shared_.dialer.find(
      servers_[server_index()].host, timeout_, [this](const Result<health::Dialer::Addresses>& addresses) {
        if (has_answer_) return;
        if (!addresses.ok()) return fail_attempt(Code::kUnavailable, addresses.status().message());
        addresses_ = std::max(addresses_, addresses->size());
        server_ = {shared_.addresses.choose(*addresses), servers_[server_index()].port};
        shared_.config.use_tcp ? then([this] { connect(); }) : send_datagram();
      });
}

/// A new socket for each query gives it a random port.
void DnsExchange::send_datagram() {
  auto bound = shared_.env.bind({server_.address.find(':') == std::string::npos ? "0.0.0.0" : "::", 0},
                                {.peer = server_});
  if (!bound.ok()) return fail_attempt(Code::kUnavailable, bound.status().message());
  env::DatagramSocket& socket = *sockets_.emplace_back(*std::move(bound));
  socket.on_refused([this, attempt = attempts_] {
    if (attempt == attempts_) fail_attempt(Code::kUnavailable, "connection refused");
  });
  socket.start([this, attempt = attempts_](const env::Datagram& datagram) {
    on_datagram(datagram.bytes, attempt != attempts_);
  });
  socket.send(server_, encode_query(id_, question_, edns_));
}

void DnsExchange::on_datagram(const std::string& bytes, bool is_late) {
  std::optional<dns::Message> response = decode_response(bytes, id_, question_);
  if (!response || has_answer_) return;
  // The error of an earlier attempt must not end the current one.
  if (is_late && response->rcode() != dns::Rcode::kNoError && response->rcode() != dns::Rcode::kNameError)
    return;
  const bool truncated = (response->flags & dns::kTruncatedFlag) != 0;
  if (!truncated && bytes.size() < kNearlyFullBytes) return on_response(*std::move(response));
  if (!truncated) large_ = std::move(response);
  then([this] { connect(); });
}

void DnsExchange::connect() {
  sockets_.clear();
  timer_->start(timeout_, [this] { fail_attempt(Code::kUnavailable, "no response over TCP"); });
  dialing_ = shared_.dialer.dial(
      server_.address, server_.port, timeout_, [this](Result<std::unique_ptr<env::Stream>> stream) {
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
  has_answer_ = true;
  then([this, response = std::move(response)]() mutable { on_answer(std::move(response)); });
}

void DnsExchange::on_answer(dns::Message response) {
  shared_.preferred = server_index();
  RecordSet set = answers_of(response, question_);
  alias_ttl_ = set.ttl = std::min(set.ttl, alias_ttl_);
  if (!set.unresolved)
    return std::exchange(done_, nullptr)(Answer{std::move(set), std::move(response.additional)});
  if (++aliases_ > kMaxAliasQueries)
    return std::exchange(
        done_, nullptr)(Status(Code::kFailedPrecondition, "too many aliases at " + question_.name.to_text()));
  question_.name = *set.unresolved;
  begin_query();
}

void DnsExchange::fail_attempt(Code code, const std::string& problem) {
  if (has_answer_) return;
  if (large_ && code == Code::kUnavailable) return on_response(*std::exchange(large_, std::nullopt));
  shared_.addresses.note_failure(server_.address);
  // A server's error says more than another server's silence.
  if (failure_.ok() || failure_.code() == Code::kUnavailable || code != Code::kUnavailable)
    failure_ =
        in_context("looking up " + question_.name.to_text() + " at " + servers_[server_index()].to_string(),
                   {code, problem});
  then([this] {
    if (++attempts_ < std::max(shared_.config.attempts, addresses_) * servers_.size()) return begin_attempt();
    std::exchange(done_, nullptr)(Status(failure_));
  });
}

}  // namespace discovery::backends
