// Balanced gRPC calls over TLS. Each instance's certificate must be valid for the service's name.
//   grpc_tls CERTIFICATE KEY NAME      the certificate is self-signed, so it is also the authority
// It calls gRPC's built-in health service with a generic stub, so it needs no generated code.

#include <fstream>
#include <iostream>
#include <iterator>

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>

#include <discovery/grpc.h>
#include <discovery/source.h>

namespace {

discovery::GrpcClientOptions tls_options(const std::string& name, const std::string& authority_pem) {
  discovery::GrpcClientOptions options{.credentials = grpc::SslCredentials({authority_pem, "", ""})};
  options.arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, name);  // checked in place of the address
  options.arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return options;
}

std::string read_file(const char* path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::cerr << "usage: grpc_tls CERTIFICATE KEY NAME\n";
    return 2;
  }
  grpc::EnableDefaultHealthCheckService(true);
  grpc::SslServerCredentialsOptions identity;
  identity.pem_key_cert_pairs.push_back({read_file(argv[2]), read_file(argv[1])});
  grpc::CallbackGenericService service;
  grpc::ServerBuilder builder;
  int port = 0;
  builder.AddListeningPort("127.0.0.1:0", grpc::SslServerCredentials(identity), &port);
  const auto server = builder.RegisterCallbackGenericService(&service).BuildAndStart();
  if (!server) {
    std::cerr << "cannot start the server\n";
    return 2;
  }

  discovery::InstancePublisher registry;  // stands in for agent->registry().watch("web")
  const discovery::GrpcClient<grpc::GenericStub> web(registry.watch(),
                                                     tls_options(argv[3], read_file(argv[1])));
  registry.publish({std::make_shared<discovery::Instance>(
      discovery::Instance{.id = "web-1", .address = "127.0.0.1", .port = static_cast<std::uint16_t>(port)})});

  const grpc::Slice empty;
  const auto check = [request = grpc::ByteBuffer(&empty, 1)](grpc::GenericStub& stub,
                                                             grpc::ClientContext& context,
                                                             grpc::ByteBuffer& reply, auto done) {
    stub.UnaryCall(&context, "/grpc.health.v1.Health/Check", {}, &request, &reply, std::move(done));
  };
  discovery::CallAttempt last;
  const auto reply = web.call_async<grpc::ByteBuffer>(check, {.final_attempt = &last}).get();
  std::cout << (reply.ok() ? last.instance->id + ": answered" : reply.status().to_string()) << '\n';
  return reply.ok() ? 0 : 1;
}
