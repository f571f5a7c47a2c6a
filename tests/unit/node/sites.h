#pragma once

#include "lib/model/acl/acl.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/ca_config.h"
#include "lib/model/mesh/spiffe.h"
#include "lib/net/tls/certificate.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {

inline constexpr const char* kSitesToken = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a22";

inline std::string protocol_entry(const std::string& name, const std::string& protocol = "http") {
  return R"({"Kind": "service-defaults", "Name": ")" + name + R"(", "Protocol": ")" + protocol + "\"}";
}

/// The fleet's own servers, in dc1, are the secondary. The primary is the one server of "hub".
struct Sites : Fleet {
  explicit Sites(int servers = 1, bool acls = false, std::uint64_t seed = 1, bool federated = true)
      : Fleet(seed, servers, [=](agent::Config& config) {
          if (federated && config.primary_datacenter.empty()) config.primary_datacenter = "hub";
          if (config.datacenter == "hub") config.ports.grpc_tls = 8503;
          config.acl = {.enabled = acls, .default_policy = "deny", .enable_token_replication = true};
          if (acls)
            config.acl.tokens.initial_management = config.acl.tokens.agent = config.acl.tokens.replication =
                kSitesToken;
        }) {
    await_leader();
    world.run_for(15s);
  }

  Result<model::Outcome> apply(std::size_t at, model::Command command) {
    return wait_for(backend(at).apply(std::move(command), {.token = kSitesToken}));
  }
  Status write(std::size_t at, const std::string& json, model::ConfigVerb verb = model::ConfigVerb::kSet) {
    const auto entry = model::parse_config_entry(json);
    REQUIRE_THAT(entry.status().message(), Catch::Equals(""));
    return apply(at, model::ConfigEntryCommand{verb, *entry}).status();
  }
  template <class Rows>
  Rows rows(std::size_t at, const model::Query& query) {
    model::Read read;
    read.call.token = kSitesToken;
    read.consistency = Consistency::kStale;
    const auto answer = wait_for(backend(at).query(query, read));
    REQUIRE_THAT(answer.status().message(), Catch::Equals(""));
    return std::get<Rows>(answer->value());
  }
  std::string entries(std::size_t at) {
    std::string text;
    for (const auto& entry : rows<model::ConfigEntries>(at, model::ListConfigEntries{}))
      text += entry->name + ":" +
              std::string(entry->kind->name == model::kServiceDefaults ? entry->root().text("Protocol")
                                                                       : entry->kind->name) +
              " ";
    return text;
  }
  model::AuthorityPtr ca(std::size_t at) { return rows<model::Authorities>(at, model::GetAuthority{}).at(0); }
  model::CaRoot root(std::size_t at) { return *ca(at)->active_root(); }
  bool converges(std::size_t at = 0) {
    return eventually([&] { return entries(at) == entries(hub) && root(at).id == root(hub).id; }, 3min);
  }
  Result<model::Outcome> ask_ca(std::size_t at, const model::AuthorityChange& change) {
    return apply(at, model::AuthorityCommand{std::make_shared<const model::AuthorityChange>(change)});
  }
  void configure_ca(std::size_t at, const std::string& json) {
    model::CaConfig config;
    config.config = model::first_ca_config(json);
    REQUIRE_THAT(ask_ca(at, {.verb = model::AuthorityVerb::kConfigure, .config = config}).status().message(),
                 Catch::Equals(""));
  }
  Result<model::Outcome> sign(std::size_t at) {
    const auto request = tls::make_signing_request(model::service_uri(ca(at)->trust_domain(), "dc1", "web"));
    return ask_ca(at, {.verb = model::AuthorityVerb::kSign, .request = request->request});
  }
  /// Signs a leaf, and returns the key ID of the root that issued its intermediate.
  std::string anchor(std::size_t at) {
    const auto outcome = sign(at);
    REQUIRE_THAT(outcome.status().message(), Catch::Equals(""));
    const std::string& chain = std::get<model::Names>(outcome->details->value()).at(0);
    const auto intermediate = tls::inspect_certificate(chain.substr(chain.find("-----BEGIN", 1)));
    CHECK(tls::inspect_certificate(chain)->issuer_key_id == intermediate->key_id);
    return intermediate->issuer_key_id;
  }
  bool logged(const std::string& text) {
    const auto& lines = machine(0).log_lines();
    return std::any_of(lines.begin(), lines.end(),
                       [&](const auto& line) { return line.message.find(text) != std::string::npos; });
  }
  double metric(const std::string& name) {
    metrics::Registry& registry = *agent(0).parts().metrics;
    registry.collect();
    return registry.series(metrics::Kind::kGauge, "leader.replication.config-entries." + name)->level;
  }
  std::string saved() {
    std::string text;
    const auto names = machine(0).files().list("/data");
    for (const std::string& name : *names) {
      if (name.starts_with("replaced-")) text += *machine(0).files().read("/data/" + name, 100'000);
    }
    return text;
  }
  template <class Record>
  Record create(const Record& record) {
    const model::AclChange change{.kind = model::kAclKind<Record>,
                                  .records = {std::make_shared<const Record>(record)}};
    const auto made = apply(hub, model::AclCommand{std::make_shared<const model::AclChange>(change)});
    REQUIRE_THAT(made.status().message(), Catch::Equals(""));
    return *std::get<std::shared_ptr<const Record>>(
        std::get<model::AclRecords>(made->details->value()).at(0));
  }
  std::string token_for(const std::string& name, const std::string& rules) {
    return create(model::AclToken{.policies = {{create(model::AclPolicy{.name = name, .rules = rules}).id}}})
        .secret;
  }

  const std::size_t hub = add_datacenter("hub");
};

}  // namespace discovery::node
