// Any bytes as the settings of the Vault CA provider, and as each response of a simulated Vault.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "lib/cluster/ca/vault_pki.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/net/http1/server.h"

namespace discovery::mesh {
namespace {

struct FixedResponses : http1::Handler {
  std::uint64_t body_limit(const http1::Request&) override { return 1U << 20; }
  void handle(http1::Request&, http1::Responder responder) override {
    std::move(responder).send(http1::text_response(status, body));
  }

  int status = 200;
  std::string body;
};

void fuzz_settings(const std::string& text) {
  const auto config = model::read_vault_config(model::respell_vault_config({text}));
  if (!config.ok()) return;
  const std::string sent = config->token + config->vault_namespace + config->root.path +
                           config->intermediate.path + (config->login ? config->login->path : "");
  if (sent.find_first_of(" \r\n") != std::string::npos) std::abort();
}

/// Each operation ends, and an error is one line that names Vault and hides the secret.
void fuzz_responses(int status, const std::string& text) {
  env::Simulation simulation(1);
  env::SimEnv& machine = simulation.add_env("one");
  FixedResponses vault;
  vault.status = status;
  vault.body = text;
  http1::Server server(machine, {}, vault);
  server.serve(*machine.listen({"127.0.0.1", 8200}, {}));
  VaultPki pki(machine, *model::read_vault_config({R"({"Address":"http://127.0.0.1:8200","RootPKIPath":"r",
      "IntermediatePKIPath":"i","AuthMethod":{"Type":"approle","Params":{"secret_id":"SECRET"}}})"}),
               {});
  int pending = 0;
  const auto run = [&](auto operation) {
    ++pending;
    operation.then([&](const auto& result) {
      --pending;
      const std::string error = result.status().message();
      if (result.ok()) return;
      if (!error.starts_with("Vault") || error.find("SECRET") != std::string::npos ||
          error.find('\n') != std::string::npos)
        std::abort();
    });
  };
  run(pki.prepare_intermediate());
  run(pki.root_chain());
  run(pki.generate_root({}));
  run(pki.sign_leaf({}));
  run(pki.replace_intermediate(
      {}, [&](std::string request) { return pki.sign_intermediate(std::move(request), {}); },
      [](const std::string&) -> Async<Unit> { return Unit(); }));
  if (!simulation.run_until([&] { return pending == 0; }, std::chrono::minutes(1))) std::abort();
}

}  // namespace
}  // namespace discovery::mesh

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  discovery::mesh::fuzz_settings(text);
  for (const int status : {200, 403}) discovery::mesh::fuzz_responses(status, text);
  return 0;
}
