// Balanced requests over TLS. Each instance's certificate must be valid for the service's name.
//   https CERTIFICATE KEY NAME      the certificate is self-signed, so it is also the authority

#include <csignal>
#include <iostream>
#include <thread>

#include <discovery/httplib.h>
#include <discovery/source.h>

namespace {

discovery::HttpClientOptions tls_options(const std::string& name, const std::string& authority_file) {
  return {.make_client = [=](const discovery::Instance& instance) {
    auto client = std::make_unique<httplib::Client>("https://" + name + ":" + std::to_string(instance.port));
    client->set_hostname_addr_map({{name, instance.address}});
    client->set_ca_cert_path(authority_file);
    return client;
  }};
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::cerr << "usage: https CERTIFICATE KEY NAME\n";
    return 2;
  }
  std::signal(SIGPIPE, SIG_IGN);
  httplib::SSLServer server(argv[1], argv[2]);
  server.Post("/", [](const httplib::Request& request, httplib::Response& response) {
    response.set_content("hello, " + request.body, "text/plain");
  });
  const int port = server.bind_to_any_port("127.0.0.1");
  if (port < 0) {
    std::cerr << "cannot start the server\n";
    return 2;
  }
  const std::jthread serving([&] { server.listen_after_bind(); });
  while (!server.is_running()) std::this_thread::yield();

  discovery::InstancePublisher registry;  // stands in for agent->registry().watch("web")
  const discovery::HttpClient web(registry.watch(), tls_options(argv[3], argv[1]));
  registry.publish({std::make_shared<discovery::Instance>(
      discovery::Instance{.id = "web-1", .address = "127.0.0.1", .port = static_cast<std::uint16_t>(port)})});

  discovery::CallAttempt last;
  const auto response = web.post("/", "world", "text/plain", {.final_attempt = &last});
  std::cout << (response.ok() ? last.instance->id + ": " + response->body : response.status().to_string())
            << '\n';
  server.stop();
  return response.ok() ? 0 : 1;
}
