#include "lib/net/tls/connection.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <ctime>
#include <mutex>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/adaptive_buffer.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/trim_buffer.h"
#include "lib/net/tls/client_sessions.h"
#include "lib/net/tls/credentials.h"
#include "lib/net/tls/openssl.h"
#include "lib/net/tls/trial.h"
#include "lib/net/tls/wire_buffers.h"

namespace discovery::tls {
namespace {

using SslContext = std::unique_ptr<SSL_CTX, decltype(&::SSL_CTX_free)>;
using Ssl = std::unique_ptr<SSL, decltype(&::SSL_free)>;

/// As in Go, only subject alternative names count, and a wildcard must be a whole label.
constexpr unsigned kHostFlags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;

std::string without_final_dot(std::string name) {
  if (name.size() > 1 && name.back() == '.') name.pop_back();
  return name;
}

/// After a failure the handshake must not start: it would accept a certificate for any host. OpenSSL 4
/// rejects malformed names, and those of one character.
Status require_host(const OpenSsl& api, SSL& ssl, const std::string& name) {
  if (name.starts_with('.'))  // OpenSSL would accept any subdomain
    return invalid_argument("cannot verify a certificate for \"" + name + "\": the name starts with a dot");
  if (api.SSL_set1_host(&ssl, name.c_str()) == 1) return {};
  api.ERR_clear_error();
  return invalid_argument("cannot verify a certificate for \"" + name + "\": OpenSSL rejects this host name");
}

/// OpenSSL's callback for ALPN; `options` are the context's. Without a common protocol none is chosen.
int choose_protocol(SSL*, const unsigned char** chosen, unsigned char* chosen_size,
                    const unsigned char* offered, unsigned size, void* options) {
  const std::string_view list(reinterpret_cast<const char*>(offered), size);
  for (const std::string_view own : base::split(static_cast<Context::Options*>(options)->protocols, ',')) {
    for (std::size_t at = 0; at < size; at += 1U + offered[at]) {
      if (list.substr(at + 1, offered[at]) != own) continue;
      *chosen = offered + at + 1;
      *chosen_size = offered[at];
      return SSL_TLSEXT_ERR_OK;
    }
  }
  return SSL_TLSEXT_ERR_NOACK;
}

Status choose_ciphers(const OpenSsl& api, SSL_CTX& context, const Context::Options& options) {
  std::string list = options.serves && options.cipher_suites.empty() ? "ECDHE+AESGCM:ECDHE+CHACHA20" : "";
  for (const std::string& suite : options.cipher_suites) {
    const std::string_view name = api.OPENSSL_cipher_name(suite.c_str());
    if (name == "(NONE)") return invalid_argument("unsupported cipher \"" + suite + "\"");
    list.append(name).append(":");
  }
  if (list.empty() || api.SSL_CTX_set_cipher_list(&context, list.c_str()) == 1) return {};
  return invalid_argument("these cipher suites cannot be used: " + api.last_error());
}

bool set_groups(const OpenSsl& api, SSL_CTX& context, const std::string& list) {
  return api.SSL_CTX_ctrl(&context, SSL_CTRL_SET_GROUPS_LIST, 0, const_cast<char*>(list.c_str())) == 1;
}

/// Reads the certificates that options name.
Result<SslContext> load(const OpenSsl& api, const Context::Options& options) {
  SslContext context(api.SSL_CTX_new(api.TLS_method()), api.SSL_CTX_free);
  if (!context) return Status(Code::kResourceExhausted, "cannot set up TLS: " + api.last_error());
  api.SSL_CTX_ctrl(context.get(), SSL_CTRL_SET_MIN_PROTO_VERSION,
                   options.only_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION, nullptr);
  api.SSL_CTX_ctrl(context.get(), SSL_CTRL_MODE, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN, nullptr);
  // As in Go: RSA keys of 1024 bits are accepted, and so are servers without RFC 5746; nobody may
  // renegotiate.
  api.SSL_CTX_set_security_level(context.get(), 1);
  api.SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_LEGACY_SERVER_CONNECT);
  if (options.valid_at) {
    api.X509_VERIFY_PARAM_set_time(api.SSL_CTX_get0_param(context.get()),
                                   std::chrono::system_clock::to_time_t(*options.valid_at));
  }
  if (Status status = choose_ciphers(api, *context, options); !status.ok()) return status;
  if (!options.groups.empty() && !set_groups(api, *context, options.groups))
    return invalid_argument("these key exchange groups cannot be used: " + api.last_error());
  if (!options.protocols.empty())
    api.SSL_CTX_set_alpn_select_cb(context.get(), choose_protocol, const_cast<Context::Options*>(&options));
  if (options.serves) {
    // Sessions are tickets that clients keep.
    constexpr unsigned char kSessions[] = "discovery";
    api.SSL_CTX_set_session_id_context(context.get(), kSessions, sizeof kSessions);
    api.SSL_CTX_ctrl(context.get(), SSL_CTRL_SET_SESS_CACHE_MODE, SSL_SESS_CACHE_OFF, nullptr);
    api.SSL_CTX_set_num_tickets(context.get(), 1);
    // In Go's order. Processors compute SHA-256 themselves, and a handshake hashes a hundred times.
    api.SSL_CTX_set_ciphersuites(
        context.get(), "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
    api.SSL_CTX_set_options(context.get(), SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  }
  if (Status status = load_trust(api, *context, options); !status.ok()) return status;
  if (Status status = load_identity(api, *context, options); !status.ok()) return status;
  api.ERR_clear_error();
  return context;
}

void adapt_to_proxy(const OpenSsl& api, SSL_CTX& context, bool serves, Context::ProxyOptions proxy) {
  if (proxy.only_1_2) api.SSL_CTX_ctrl(&context, SSL_CTRL_SET_MAX_PROTO_VERSION, TLS1_2_VERSION, nullptr);
  if (!serves) return;
  // A ticket holds the client's certificate, and OpenSSL 3.0 takes longer to parse that than to resume.
  api.SSL_CTX_set_options(&context, SSL_OP_NO_TICKET);
  api.SSL_CTX_ctrl(&context, SSL_CTRL_SET_SESS_CACHE_MODE, SSL_SESS_CACHE_SERVER, nullptr);
  api.SSL_CTX_ctrl(&context, SSL_CTRL_SET_SESS_CACHE_SIZE, kMaxSessions, nullptr);
}

/// Loading OpenSSL and reading what the system trusts takes some 20 ms and several megabytes, so it is put
/// off until the first handshake, and done off the loop then.
class LoadedContext final : public Context {
 public:
  explicit LoadedContext(Options options, std::optional<ProxyOptions> proxy = {})
      : options_(std::move(options)),
        proxy_(proxy),
        sessions_(proxy && !options_.serves ? std::make_shared<ClientSessions>() : nullptr) {}

  Status prepare() const {
    std::call_once(loaded_, [this] {
      failure_ = prepare_once();
      prepared_.store(true, std::memory_order_release);
    });
    return failure_;
  }
  /// Whether prepare() has been done, and does not block.
  bool is_prepared() const noexcept { return prepared_.load(std::memory_order_acquire); }
  /// REQUIRES: prepare() went well.
  Ssl make() const { return {api_->SSL_new(context_.get()), api_->SSL_free}; }
  const OpenSsl* api() const noexcept { return api_; }
  bool for_proxy() const noexcept { return proxy_.has_value(); }
  const std::shared_ptr<ClientSessions>& sessions() const noexcept { return sessions_; }
  bool verify() const noexcept { return options_.verify; }
  std::string_view plaintext_reply() const noexcept { return options_.plaintext_reply; }

  std::optional<std::chrono::system_clock::time_point> certificate_expiry() const override {
    X509* const own = is_prepared() && context_ ? api_->SSL_CTX_get0_certificate(context_.get()) : nullptr;
    std::tm time{};
    if (own == nullptr || api_->ASN1_TIME_to_tm(api_->X509_getm_notAfter(own), &time) != 1)
      return std::nullopt;
    // The year 9999, which stands for "never", is beyond the clock's range.
    using Wall = std::chrono::system_clock;
    return Wall::from_time_t(
        std::clamp<std::time_t>(::timegm(&time), 0, Wall::to_time_t(Wall::time_point::max())));
  }

 private:
  Status prepare_once() const {
    Result<const OpenSsl*> api = load_openssl();
    if (!api.ok()) return api.status();
    api_ = *api;
    Result<SslContext> context = load(*api_, options_);
    if (!context.ok()) return context.status();
    context_ = *std::move(context);
    if (proxy_) adapt_to_proxy(*api_, *context_, options_.serves, *proxy_);
    return {};
  }

  const Options options_;
  const std::optional<ProxyOptions> proxy_;
  const std::shared_ptr<ClientSessions> sessions_;  // null: connect() does not resume
  mutable std::once_flag loaded_;
  mutable std::atomic<bool> prepared_{false};
  mutable const OpenSsl* api_ = nullptr;
  mutable SslContext context_{nullptr, nullptr};
  mutable Status failure_;
};

/// Nothing if more input is needed.
std::optional<Status> advance_handshake(const OpenSsl& api, SSL& ssl) {
  api.ERR_clear_error();
  const int result = api.SSL_do_handshake(&ssl);
  if (result == 1) return Status();
  if (api.SSL_get_error(&ssl, result) == SSL_ERROR_WANT_READ) return std::nullopt;
  const long verified = api.SSL_get_verify_result(&ssl);
  if (verified == X509_V_OK) return api.connection_failure();
  std::string why =
      std::string("tls: failed to verify certificate: x509: ") + api.X509_verify_cert_error_string(verified);
  api.ERR_clear_error();
  return base::failure(Code::kUnavailable, base::Reason::kPeerCertificate, std::move(why));
}

/// TLS above a stream: OpenSSL reads and writes memory, which is carried to and from the stream below.
class TlsStream final : public env::Stream, public std::enable_shared_from_this<TlsStream> {
 public:
  TlsStream(env::Env& env, std::unique_ptr<env::Stream> below, const LoadedContext& context)
      : env_(env),
        below_(std::move(below)),
        api_(*context.api()),
        ssl_(context.make()),
        for_proxy_(context.for_proxy()),
        sessions_(context.sessions()) {
    attach_buffers(api_, *ssl_, wire_);
  }
  ~TlsStream() override {
    // Otherwise OpenSSL discards the session of a connection that ends without close_notify.
    if (for_proxy_ && stepped_ && stepped_->ok()) api_.SSL_set_shutdown(ssl_.get(), SSL_SENT_SHUTDOWN);
  }
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  /// Makes it the server's end.
  void serve(const LoadedContext& context) {
    verifies_ = context.verify();
    plaintext_reply_ = context.plaintext_reply();
    api_.SSL_set_accept_state(ssl_.get());
    serves_ = true;
    if (!for_proxy_) workers_ = env_.make_workers(1);
  }
  bool peer_is(const std::string& name) const {
    X509* const peer = api_.SSL_get0_peer_certificate(ssl_.get());
    return peer != nullptr && api_.SSL_get_verify_result(ssl_.get()) == X509_V_OK && !name.starts_with('.') &&
           api_.X509_check_host(peer, name.data(), name.size(), kHostFlags, nullptr) == 1;
  }

  std::vector<std::string> peer_uris() const {
    X509* const peer = api_.SSL_get0_peer_certificate(ssl_.get());
    return peer == nullptr ? std::vector<std::string>() : uris_of(api_, peer);
  }

  bool resumed() const { return api_.SSL_session_reused(ssl_.get()) == 1; }

  std::string_view protocol() const {
    const unsigned char* name = nullptr;
    unsigned size = 0;
    api_.SSL_get0_alpn_selected(ssl_.get(), &name, &size);
    return {reinterpret_cast<const char*>(name), size};
  }

  /// Says whom the certificate must be for, and what will be spoken.
  Status expect(const Server& server, bool verify) {
    api_.SSL_set_connect_state(ssl_.get());
    const std::string name = without_final_dot(server.name);
    api_.SSL_set_hostflags(ssl_.get(), kHostFlags);
    X509_VERIFY_PARAM* wanted = api_.SSL_get0_param(ssl_.get());
    const bool is_address = api_.X509_VERIFY_PARAM_set1_ip_asc(wanted, name.c_str()) == 1;
    if (!is_address && !name.empty()) {
      std::string copy = name;  // OpenSSL has no const here
      api_.SSL_ctrl(ssl_.get(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, copy.data());
      if (verify && !for_proxy_) {
        if (Status status = require_host(api_, *ssl_, name); !status.ok()) return status;
      }
    }
    if (sessions_) {
      session_key_ = below_->remote().to_string() + ' ' + name;
      sessions_->offer(api_, session_key_, *ssl_);
    }
    if (!server.protocol.empty()) {
      std::string list;
      for (const std::string_view one : base::split(server.protocol, ','))
        list.append(1, static_cast<char>(one.size())).append(one);
      api_.SSL_set_alpn_protos(ssl_.get(), reinterpret_cast<const unsigned char*>(list.data()),
                               static_cast<unsigned>(list.size()));
    }
    api_.ERR_clear_error();
    return {};
  }

  /// Calls `done` from the loop, once.
  void handshake(UniqueFunction<void(Status)> done) {
    handshake_done_ = std::move(done);
    serves_ ? fill() : shake();  // a client speaks first
  }

  void read_some(std::span<char> buffer, ReadDone done) override {
    buffer_ = buffer;
    read_done_ = std::move(done);
    // What is there already must not be handed over inside this call.
    if (has_unread()) {
      env_.post([weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->try_read();
      });
    } else {
      fill();
    }
  }

  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    write_done_ = std::move(done);
    clear_errors();
    // Short pieces make one record.
    std::array<char, kChunk / 4> gathered;  // NOLINT(cppcoreguidelines-pro-type-member-init)
    std::size_t size = 0;
    for (const std::string_view piece : pieces) {
      if (piece.size() <= gathered.size() - size) {
        size += piece.copy(gathered.data() + size, piece.size());
      } else {
        encrypt({gathered.data(), std::exchange(size, 0)});
        encrypt(piece);
      }
    }
    encrypt({gathered.data(), size});
    flush();
  }

  void shutdown_send() override {
    api_.SSL_shutdown(ssl_.get());
    api_.ERR_clear_error();
    shutting_down_ = true;
    flush();
  }
  void close() override { below_->close(); }
  const env::Endpoint& remote() const override { return below_->remote(); }
  bool has_pending_input() override { return has_unread() || below_->has_pending_input(); }
  void discard_undelivered_on_close() override { below_->discard_undelivered_on_close(); }
  void limit_retransmission(Duration limit) override { below_->limit_retransmission(limit); }

 private:
  static constexpr std::size_t kChunk = 16384;

  /// Errors that others have left on this thread would pass for ours. Looking is cheaper than clearing.
  void clear_errors() const {
    if (api_.ERR_peek_error() != 0) api_.ERR_clear_error();
  }

  void encrypt(std::string_view bytes) {
    std::size_t written = 0;
    if (!bytes.empty() && api_.SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written) != 1)
      write_failure_ = api_.connection_failure();
  }

  /// Whether more has come from below than was handed over.
  bool has_unread() const { return api_.SSL_pending(ssl_.get()) > 0 || !wire_.input.empty() || final_read_; }

  /// One step of the handshake; nothing: more has to come. Threads: any, while nothing else touches `ssl_`.
  std::optional<Status> step() {
    const std::optional<Status> result = advance_handshake(api_, *ssl_);
    return result && result->ok() ? accept_session() : result;
  }

  Status accept_session() {
    if (for_proxy_ && resumed() && peer_has_expired(api_, *api_.SSL_get_session(ssl_.get())))
      return base::failure(Code::kUnavailable, base::Reason::kPeerCertificate,
                           "tls: the certificate of the resumed session has expired");
    if (sessions_) sessions_->keep(api_, session_key_, *ssl_);
    return {};
  }

  /// Whether the next step of a server may compute with public keys. What is left of TLS 1.3 once a server
  /// that wants no certificate has sent its Finished takes less than the way to another thread and back.
  bool needs_keys() const {
    char none = 0;
    return verifies_ || api_.SSL_get_finished(ssl_.get(), &none, 0) == 0;
  }

  void shake() {
    const auto work = [this] { stepped_ = step(); };
    const auto go_on = [this] {
      flush();  // an alert as well
      stepped_ ? finish_handshake(*stepped_) : fill();
    };
    if (workers_ && !flushing_ && needs_keys() && workers_->run(work, go_on).ok()) return;
    work();
    go_on();
  }

  void finish_handshake(Status status) {
    // Outside of the call that began it, where nothing had to be awaited.
    env_.post([weak = weak_from_this(), status = std::move(status)]() mutable {
      const auto self = weak.lock();
      if (!self || !self->handshake_done_) return;
      auto done = std::move(self->handshake_done_);
      done(std::move(status));
    });
  }

  /// Reads from below, and goes on with what was waiting for it. REQUIRES: OpenSSL has consumed all input.
  void fill() {
    if (filling_) return;
    filling_ = true;
    below_->read_some(memory_.prepare(), [this](const Result<std::size_t>& size) {
      filling_ = false;
      take(size);
      // An HTTP method starts with a capital letter; no TLS record does.
      const std::string_view reply = std::exchange(plaintext_reply_, {});
      if (!reply.empty() && !ended_ && wire_.input.front() >= 'A' && wire_.input.front() <= 'Z')
        return refuse_plaintext(reply);
      if (handshake_done_) return ended_ ? finish_handshake(broken()) : shake();
      if (read_done_) try_read();
    });
  }

  void refuse_plaintext(std::string_view reply) {
    below_->write({&reply, 1}, [this](const Status&) {
      below_->shutdown_send();
      finish_handshake(
          base::failure(Code::kUnavailable, base::Reason::kTls, "tls: the client sent plain HTTP"));
    });
  }

  /// Hands what has come from below, into memory_, to OpenSSL.
  void take(const Result<std::size_t>& size) {
    if (size.ok() && *size > 0) {
      wire_.input = memory_.commit(*size);
      return;
    }
    ended_ = true;
    if (!size.ok()) read_failure_ = size.status();
  }

  Status broken() const {
    if (!read_failure_.ok()) return read_failure_;
    return {Code::kUnavailable, "the connection ended during the TLS handshake"};
  }

  void try_read() {
    if (!read_done_) return;
    auto result = decrypt(buffer_);
    if (!result) return fill();
    // TLS 1.3 sends its ticket after the handshake.
    if (sessions_) std::exchange(sessions_, nullptr)->keep(api_, session_key_, *ssl_);
    auto done = std::move(read_done_);
    done(*std::move(result));  // may destroy this
  }

  /// The next plain bytes, the end, or why there are none; nothing if more has to come from below for that.
  std::optional<Result<std::size_t>> decrypt(std::span<char> buffer) {
    std::size_t total = 0;
    clear_errors();
    while (!final_read_ && total < buffer.size() && has_unread()) {
      std::size_t got = 0;
      if (api_.SSL_read_ex(ssl_.get(), buffer.data() + total, buffer.size() - total, &got) == 1) {
        total += got;
        continue;
      }
      const int error = api_.SSL_get_error(ssl_.get(), 0);
      if (error == SSL_ERROR_WANT_READ && wire_.input.empty()) break;
      if (error == SSL_ERROR_ZERO_RETURN) {
        final_read_.emplace(std::size_t{0});
      } else {
        final_read_.emplace(api_.connection_failure());
      }
    }
    if (!wire_.output.empty()) flush();
    if (total > 0 || buffer.empty()) return total;
    if (final_read_) return final_read_;
    if (!ended_) return std::nullopt;
    if (read_failure_.ok()) return std::size_t{0};
    return read_failure_;
  }

  /// Carries what OpenSSL has written to the stream below, and ends the caller's write once all is gone.
  void flush() {
    if (flushing_) return;
    if (!wire_.output.empty()) pending_.swap(wire_.output);
    if (pending_.empty() && !write_done_) return finish_shutdown();
    flushing_ = true;
    const std::array<std::string_view, 1> pieces = {pending_};
    below_->write(pieces, [this](Status status) {
      flushing_ = false;
      const std::size_t sent = pending_.size();
      pending_.clear();
      base::trim_buffer(pending_, sent);
      base::trim_buffer(wire_.output, sent);
      if (!status.ok()) write_failure_ = std::move(status);
      if (!wire_.output.empty() && write_failure_.ok()) return flush();
      if (wire_.output.empty()) pending_.swap(wire_.output);  // so that only one of them grows
      if (shutting_down_) finish_shutdown();
      if (!write_done_) return;
      auto done = std::move(write_done_);
      done(write_failure_);  // may destroy this
    });
  }

  void finish_shutdown() {
    if (shutting_down_) below_->shutdown_send();
  }

  env::Env& env_;
  std::unique_ptr<env::Stream> below_;
  const OpenSsl& api_;
  WireBuffers wire_;
  Ssl ssl_;
  const bool for_proxy_;
  std::shared_ptr<ClientSessions> sessions_;  // until the first read
  std::string session_key_;
  UniqueFunction<void(Status)> handshake_done_;
  std::span<char> buffer_;
  ReadDone read_done_;
  WriteDone write_done_;
  Status write_failure_;
  Status read_failure_;
  std::optional<Result<std::size_t>> final_read_;  // close_notify or a protocol error
  base::AdaptiveBuffer memory_;
  std::string pending_;
  std::string_view plaintext_reply_;  // until the first bytes arrive
  bool serves_ = false;
  bool filling_ = false;
  bool verifies_ = false;  // its clients
  bool flushing_ = false;
  bool ended_ = false;
  bool shutting_down_ = false;
  std::optional<Status> stepped_;
  std::unique_ptr<env::Workers> workers_;  // of a server; their work uses what is above
};

/// What the caller owns; the TlsStream itself is shared so that its posted callbacks can tell whether it
/// lives.
class OwnedStream final : public env::Stream {
 public:
  explicit OwnedStream(std::shared_ptr<TlsStream> stream) : stream_(std::move(stream)) {}
  void read_some(std::span<char> buffer, ReadDone done) override {
    stream_->read_some(buffer, std::move(done));
  }
  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    stream_->write(pieces, std::move(done));
  }
  void shutdown_send() override { stream_->shutdown_send(); }
  void close() override { stream_->close(); }
  const env::Endpoint& remote() const override { return stream_->remote(); }
  bool has_pending_input() override { return stream_->has_pending_input(); }
  void discard_undelivered_on_close() override { stream_->discard_undelivered_on_close(); }
  void limit_retransmission(Duration limit) override { stream_->limit_retransmission(limit); }
  const TlsStream& shared() const { return *stream_; }

 private:
  std::shared_ptr<TlsStream> stream_;
};

class Shaking final : public Handshake {
 public:
  using Done = UniqueFunction<void(Result<std::unique_ptr<env::Stream>>)>;

  Shaking(env::Env& env, std::unique_ptr<env::Stream> below, std::shared_ptr<const LoadedContext> context,
          std::optional<Server> server, Duration timeout, Done done)
      : env_(env),
        below_(std::move(below)),
        context_(std::move(context)),
        server_(std::move(server)),
        timer_(env.make_timer()),
        done_(std::move(done)) {
    timer_->start(timeout, [this] { end(Status(Code::kDeadlineExceeded, "TLS handshake timeout")); });
    if (context_->is_prepared() || !prepare_elsewhere()) begin();
  }

 private:
  /// False if no thread is to be had.
  bool prepare_elsewhere() {
    workers_ = env_.make_waiting_workers(1);
    return workers_->run([context = context_] { (void)context->prepare(); }, [this] { begin(); }).ok();
  }

  void begin() {
    if (!done_) return;  // it has timed out meanwhile
    if (Status status = context_->prepare(); !status.ok()) return fail_later(std::move(status));
    stream_ = std::make_shared<TlsStream>(env_, std::move(below_), *context_);
    if (!server_) {
      stream_->serve(*context_);
    } else if (Status status = stream_->expect(*server_, context_->verify()); !status.ok()) {
      return fail_later(std::move(status));
    }
    stream_->handshake([this](Status status) {
      if (!status.ok()) return end(std::move(status));
      end(std::unique_ptr<env::Stream>(std::make_unique<OwnedStream>(std::move(stream_))));
    });
  }

  void fail_later(Status status) {
    timer_->start(Duration::zero(), [this, status = std::move(status)] { end(status); });
  }

  void end(Result<std::unique_ptr<env::Stream>> result) {
    if (!done_) return;  // it has timed out already
    timer_->cancel();
    auto done = std::move(done_);
    done(std::move(result));  // may destroy this
  }

  env::Env& env_;
  std::unique_ptr<env::Stream> below_;  // until stream_ has it
  const std::shared_ptr<const LoadedContext> context_;
  const std::optional<Server> server_;  // nothing: this end is it
  std::shared_ptr<TlsStream> stream_;
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Workers> workers_;
  Done done_;
};

}  // namespace

bool Context::has_group(const std::string& name) {
  const Result<const OpenSsl*> loaded = load_openssl();
  if (!loaded.ok()) return false;
  const OpenSsl& api = **loaded;
  const SslContext context(api.SSL_CTX_new(api.TLS_method()), api.SSL_CTX_free);
  const bool known = context && set_groups(api, *context, name);
  api.ERR_clear_error();
  return known;
}

Result<std::shared_ptr<const Context>> Context::create(const Options& options) {
  auto context = std::make_shared<LoadedContext>(options);
  const bool names_any = !options.ca_file.empty() || !options.ca_path.empty() || !options.ca_text.empty() ||
                         !options.cert_file.empty() || !options.key_file.empty() ||
                         !options.identity_text.empty();
  if (names_any) {
    if (Status status = context->prepare(); !status.ok()) return status;
  }
  return std::shared_ptr<const Context>(std::move(context));
}

Result<std::shared_ptr<const Context>> Context::create_for_proxy(const Options& options, ProxyOptions proxy) {
  auto context = std::make_shared<LoadedContext>(options, proxy);
  if (Status status = context->prepare(); !status.ok()) return status;
  return std::shared_ptr<const Context>(std::move(context));
}

std::unique_ptr<Handshake> connect(env::Env& env, std::unique_ptr<env::Stream> stream,
                                   const std::shared_ptr<const Context>& context, Server server,
                                   Duration timeout,
                                   UniqueFunction<void(Result<std::unique_ptr<env::Stream>>)> done) {
  auto trusted = std::static_pointer_cast<const LoadedContext>(context);  // the one class there is
  return std::make_unique<Shaking>(env, std::move(stream), std::move(trusted), std::move(server), timeout,
                                   std::move(done));
}

std::unique_ptr<Handshake> accept(env::Env& env, std::unique_ptr<env::Stream> stream,
                                  const std::shared_ptr<const Context>& context, Duration timeout,
                                  UniqueFunction<void(Result<std::unique_ptr<env::Stream>>)> done) {
  return std::make_unique<Shaking>(env, std::move(stream),
                                   std::static_pointer_cast<const LoadedContext>(context), std::nullopt,
                                   timeout, std::move(done));
}

Status try_handshake(const Context& client, const Context& server, const std::string& host_name) {
  const std::array contexts{static_cast<const LoadedContext*>(&client),
                            static_cast<const LoadedContext*>(&server)};
  for (const LoadedContext* context : contexts) {
    if (Status status = context->prepare(); !status.ok()) return status;
  }
  const OpenSsl& api = *contexts[0]->api();
  std::array<WireBuffers, 2> wires;
  const std::array ends{contexts[0]->make(), contexts[1]->make()};
  if (!ends[0] || !ends[1]) return {Code::kResourceExhausted, "cannot set up TLS: " + api.last_error()};
  for (std::size_t end = 0; end < 2; ++end) attach_buffers(api, *ends[end], wires[end]);
  api.SSL_set_connect_state(ends[0].get());
  api.SSL_set_hostflags(ends[0].get(), kHostFlags);
  if (!host_name.empty()) {
    if (Status status = require_host(api, *ends[0], without_final_dot(host_name)); !status.ok())
      return status;
  }
  api.SSL_set_accept_state(ends[1].get());
  std::string flight;
  for (std::size_t end = 0;; end = 1 - end) {
    wires[end].input = flight;
    const std::optional<Status> result = advance_handshake(api, *ends[end]);
    if (result && (!result->ok() || end == 1)) return *result;  // the server verifies last
    flight = std::exchange(wires[end].output, {});
    if (flight.empty()) return {Code::kInternal, "the TLS handshake has stalled"};
  }
}

bool peer_is(const env::Stream& stream, const std::string& name) {
  const auto* const secured = dynamic_cast<const OwnedStream*>(&stream);
  return secured != nullptr && secured->shared().peer_is(without_final_dot(name));
}

std::vector<std::string> peer_uris(const env::Stream& stream) {
  const auto* const secured = dynamic_cast<const OwnedStream*>(&stream);
  return secured == nullptr ? std::vector<std::string>() : secured->shared().peer_uris();
}

bool is_resumed(const env::Stream& stream) {
  const auto* const secured = dynamic_cast<const OwnedStream*>(&stream);
  return secured != nullptr && secured->shared().resumed();
}

std::string_view negotiated_protocol(const env::Stream& stream) {
  const auto* const secured = dynamic_cast<const OwnedStream*>(&stream);
  return secured == nullptr ? std::string_view() : secured->shared().protocol();
}

}  // namespace discovery::tls
