#include <thread>

#include <catch2/catch.hpp>

#include <discovery/agent.h>
#include <discovery/openssl.h>

#include "tests/unit/net/tls/test_server.h"

namespace discovery {
namespace {

/// The service `web` calls `db`, with handshakes in memory.
struct NativePair {
  using Context = std::shared_ptr<SSL_CTX>;
  static Context make_context() { return {SSL_CTX_new(TLS_method()), SSL_CTX_free}; }

  NativePair() {
    REQUIRE(
        openssl::configure_server(server.get(), db, [this](auto, auto reason) { refusal = reason; }).ok());
    REQUIRE(openssl::configure_client(client.get(), web, "db").ok());
  }

  /// Whether both ends accept. Offers the session of the last success.
  bool connects() {
    dialer.reset(SSL_new(client.get()), SSL_free);
    acceptor.reset(SSL_new(server.get()), SSL_free);
    BIO *near = nullptr, *far = nullptr;
    BIO_new_bio_pair(&near, 0, &far, 0);
    SSL_set_bio(dialer.get(), near, near);
    SSL_set_bio(acceptor.get(), far, far);
    SSL_set_verify(dialer.get(), SSL_VERIFY_NONE, nullptr);  // as HTTP libraries do
    SSL_set_session(dialer.get(), session.get());
    for (int flight = 0; flight < 3; ++flight) {
      SSL_connect(dialer.get());
      SSL_accept(acceptor.get());
    }
    char byte = 0;
    const bool works = SSL_write(acceptor.get(), &byte, 1) == 1 && SSL_read(dialer.get(), &byte, 1) == 1;
    if (works) session.reset(SSL_SESSION_dup(SSL_get_session(dialer.get())), SSL_SESSION_free);
    ERR_clear_error();
    return works;
  }

  void put(const std::string& path, const std::string& body) const {
    REQUIRE(agent->request({"PUT", path, body}).get()->status == 200);
  }
  static void await(const std::function<bool()>& reached) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    while (!reached() && std::chrono::steady_clock::now() < deadline) std::this_thread::yield();
    REQUIRE(reached());
  }

  std::unique_ptr<Agent> agent = *Agent::start();
  Mesh web = *agent->join_mesh("web").get(), db = *agent->join_mesh("db").get();
  Context server = make_context(), client = make_context();
  std::shared_ptr<SSL> dialer, acceptor;
  std::shared_ptr<SSL_SESSION> session;
  std::string refusal;
};

TEST_CASE_METHOD(NativePair, "an OpenSSL server enforces intentions, also on resumption") {
  SSL_CTX_set_max_proto_version(client.get(), GENERATE(TLS1_2_VERSION, TLS1_3_VERSION));
  REQUIRE(connects());
  CHECK(SSL_get_servername(acceptor.get(), TLSEXT_NAMETYPE_host_name) == web.upstream("db").server_name);
  REQUIRE(connects());
  CHECK(SSL_session_reused(acceptor.get()) == 1);
  CHECK(openssl::peer_uri(acceptor.get()) == web.leaf()->uri);
  put("/v1/connect/intentions/exact?source=web&destination=db", R"({"Action":"deny"})");
  await([&] { return !db.authorize(web.leaf()->uri); });
  CHECK(!connects());
  CHECK(refusal == "the intention web => db denies it");
}

TEST_CASE_METHOD(NativePair, "an OpenSSL client refuses another service, also on resumption") {
  if (GENERATE(false, true)) REQUIRE(connects());
  client = make_context();
  REQUIRE(openssl::configure_client(client.get(), web, "cache").ok());
  CHECK(!connects());
  CHECK(openssl::configure_client(client.get(), web, "db").code() == Code::kFailedPrecondition);
}

TEST_CASE_METHOD(NativePair, "an OpenSSL server trusts only the mesh's roots") {
  client = make_context();
  CHECK(!connects());
  const tls::TestIdentity foreign("web", {{NID_subject_alt_name, "URI:" + web.leaf()->uri}}, nullptr);
  const Context holder(foreign.make_context(), SSL_CTX_free);
  X509* const certificate = SSL_CTX_get0_certificate(holder.get());
  SSL_CTX_use_cert_and_key(client.get(), certificate, SSL_CTX_get0_privatekey(holder.get()), nullptr, 1);
  X509_STORE_add_cert(SSL_CTX_get_cert_store(server.get()), certificate);
  CHECK(!connects());
  CHECK_THAT(refusal, Catch::Contains("self-signed"));
}

TEST_CASE_METHOD(NativePair, "an OpenSSL context follows a rotation of the root") {
  REQUIRE(connects());
  const auto before = db.roots();
  put("/v1/connect/ca/configuration",
      R"({"Provider":"consul","Config":{"PrivateKeyType":"ec","PrivateKeyBits":384}})");
  await([&] { return db.roots() != before; });
  session.reset();
  CHECK(connects());
  session.reset();
  client = make_context();
  REQUIRE(openssl::configure_client(client.get(), *agent->join_mesh("job").get(), "db").ok());
  REQUIRE(connects());
  CHECK(sk_X509_num(SSL_get0_verified_chain(acceptor.get())) == 2);  // without the cross-signed certificate
}

}  // namespace
}  // namespace discovery
