#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/hcl/hcl.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/net/http1/server.h"
#include "lib/net/tls/certificate.h"

namespace discovery::server {

/// The part of Vault's API that the CA uses, on a simulated machine. Mount paths are single segments.
class MockVault final : public http1::Handler {
 public:
  struct Engine {
    tls::Issuer issuer;
    std::string pending_key;
    std::string chain;  ///< follows the certificate in ca_chain
    bool has_other_key = false;
    std::chrono::seconds max_ttl = std::chrono::hours(24 * 365 * 100);
  };
  struct Seen {
    std::string line;  ///< "POST root/ca/pem"
    std::string vault_namespace;
    hcl::Value body;
  };

  explicit MockVault(env::SimEnv& machine) : machine_(machine) { listen(); }

  void listen() {
    server_ = std::make_unique<http1::Server>(machine_, http1::ServerOptions(), *this);
    server_->serve(*machine_.listen({"127.0.0.1", 8200}, {}));
  }
  void close() { server_.reset(); }

  std::vector<Seen> requests(const std::string& line) const {
    std::vector<Seen> found;
    std::copy_if(seen.begin(), seen.end(), std::back_inserter(found),
                 [&](const Seen& one) { return one.line == line; });
    return found;
  }

  std::map<std::string, Engine> engines;
  std::map<std::string, Duration> tokens{{"TOKEN", Duration::max()}};  ///< and when they expire
  std::int64_t token_seconds = 0;                                      ///< 0: tokens do not expire
  bool renewable = true, hangs = false;
  std::string extra_uri;  ///< is added to leaves
  std::vector<Seen> seen;
  /// Answers instead of the mock, unless its status is 0.
  std::function<http1::Response(const Seen&)> intercept;

 private:
  static std::string quoted(const std::string& text) { return hcl::to_json(hcl::Value(text)); }
  static http1::Response data(const std::string& name, const std::string& text) {
    return http1::text_response(200, R"({"data":{")" + name + "\":" + quoted(text) + "}}");
  }

  std::uint64_t body_limit(const http1::Request&) override { return 1U << 20; }
  void handle(http1::Request& request, http1::Responder responder) override {
    const auto body = hcl::parse_json(request.body);
    const std::string path(request.target.substr(std::string_view("/v1/").size()));
    seen.push_back({std::string(request.method) + " " + path,
                    std::string(request.header("X-Vault-Namespace")), body.ok() ? *body : hcl::Value()});
    if (hangs) return unanswered_.push_back(std::move(responder));
    http1::Response response = intercept ? intercept(seen.back()) : http1::Response{0};
    if (response.status == 0) response = answer(path, std::string(request.header("X-Vault-Token")));
    std::move(responder).send(std::move(response));
  }

  http1::Response lease(const std::string& token) {
    const Duration expiry = token_seconds == 0
                                ? Duration::max()
                                : machine_.clock().monotonic() + std::chrono::seconds(token_seconds);
    tokens[token] = seen.back().line.ends_with("lookup-self") ? std::min(tokens[token], expiry) : expiry;
    const std::string ttl = std::to_string(token_seconds), renews = renewable ? "true" : "false";
    return http1::text_response(200, R"({"auth":{"client_token":)" + quoted(token) + R"(,"lease_duration":)" +
                                         ttl + R"(,"renewable":)" + renews + R"(},"data":{"ttl":)" + ttl +
                                         R"(,"renewable":)" + renews + "}}");
  }

  http1::Response answer(const std::string& path, const std::string& token) {
    if (path.ends_with("/login")) return lease("TOKEN-" + std::to_string(seen.size()));
    if (!tokens.contains(token) || tokens[token] < machine_.clock().monotonic())
      return http1::text_response(403, R"({"errors":["permission denied"]})");
    if (path.starts_with("auth/token/")) return lease(token);
    if (path.starts_with("sys/mounts/")) {
      const std::string name = path.substr(path.rfind('/') + 1);
      if (seen.back().line.starts_with("DELETE")) {
        engines.erase(name);
      } else if (name != "tune") {
        engines[name];
      }
      return {204};
    }
    const auto engine = engines.find(path.substr(0, path.find('/')));
    if (engine == engines.end()) return http1::text_response(404, R"({"errors":["no handler for route"]})");
    return operate(engine->second, path.substr(path.find('/') + 1));
  }

  http1::Response operate(Engine& engine, const std::string& operation) {
    const hcl::Value& body = seen.back().body;
    const auto text = [&](std::string_view name) { return *body.find(name)->as_string(); };
    const auto now = std::chrono::floor<std::chrono::seconds>(machine_.clock().wall());
    const std::chrono::seconds ttl(body.find("ttl") ? std::stoll(text("ttl")) : 3600);
    tls::Terms terms{seen.size(), now, now + std::min(ttl, engine.max_ttl)};
    if (operation == "root/sign-intermediate")
      terms.not_after =
          std::min(terms.not_after, tls::inspect_certificate(engine.issuer.certificate)->not_after);
    if (operation == "ca/pem") return http1::text_response(200, engine.issuer.certificate);
    if (operation == "ca_chain") return http1::text_response(200, engine.issuer.certificate + engine.chain);
    if (operation == "keys?list=true")
      return http1::text_response(
          200, engine.has_other_key ? R"({"data":{"keys":["a","b"]}})" : R"({"data":{"keys":["a"]}})");
    if (operation == "root/generate/internal") {
      engine.issuer.private_key = *tls::make_private_key("ec", 256);
      engine.issuer.certificate = *tls::make_root_certificate(
          {text("common_name"), text("uri_sans"), 1, terms.not_before, terms.not_after},
          engine.issuer.private_key);
      return data("certificate", engine.issuer.certificate);
    }
    if (operation == "intermediate/generate/internal") {
      engine.pending_key = *tls::make_private_key("ec", 256);
      return data("csr", *tls::make_intermediate_request(text("uri_sans"), engine.pending_key));
    }
    if (operation == "root/sign-intermediate")
      return data("certificate",
                  *tls::sign_intermediate(text("csr"), text("uri_sans"), engine.issuer, terms));
    if (operation == "root/sign-self-issued")
      return data("certificate", *tls::cross_sign(text("certificate"), engine.issuer, terms));
    if (operation == "intermediate/set-signed") engine.issuer = {text("certificate"), engine.pending_key};
    if (operation != "sign/leaf-cert") return {204};
    const auto issuer = tls::load_issuer(engine.issuer);
    if (!issuer.ok()) return http1::text_response(500, R"({"errors":["no default issuer"]})");
    return data("certificate",
                *tls::sign_leaf(text("csr"), **issuer, terms, [this](tls::RequestedNames& names) {
                  if (!extra_uri.empty()) names.uris.push_back(extra_uri);
                  return Status();
                }));
  }

  env::SimEnv& machine_;
  std::unique_ptr<http1::Server> server_;
  std::vector<http1::Responder> unanswered_;
};

}  // namespace discovery::server
