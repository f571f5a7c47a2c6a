// What the client does differently on Windows. Like tests/remote_mode, it uses the agent of the CONSUL_*
// variables.

// clang-format off
#include <winsock2.h>
#include <wincrypt.h>
// clang-format on

#include <chrono>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/agent.h>
#include <discovery/asio.h>
#include <discovery/leader.h>

#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/os/clock.h"
#include "lib/foundation/os/files.h"
#include "tests/support/temporary_directory.h"

namespace discovery {
namespace {

using namespace std::chrono_literals;

AgentOptions remote_options() { return *options_from_environment(std::getenv); }

Status write_key(const AgentOptions& options, Duration timeout = 20s) {
  const auto agent = Agent::start(options);
  return agent.ok() ? (*agent)->kv().put("test/key", "v", {.timeout = timeout}).get().status()
                    : agent.status();
}

std::size_t count_instances(const std::string& url, const std::string& service) {
  const auto agent = Agent::start({.mode = Mode::kRemote, .remote_urls = {url}});
  REQUIRE(agent.status().message() == "");
  const auto found = (*agent)->registry().find(service).get();
  REQUIRE(found.status().message() == "");
  return found->value->size();
}

TEST_CASE("Unix sockets and fast failover are refused") {
  CHECK_THAT(Agent::start({.mode = Mode::kRemote, .remote_urls = {"unix:///agent.sock"}}).status().message(),
             Catch::Contains("not supported on Windows"));
  const auto agent = *Agent::start(remote_options());
  const auto leadership = lead(*agent, {.key = "test/fast", .fast_failover = true}, [](const Term&) {});
  const Status status = leadership->finished().get().status();
  CHECK(status.code() == Code::kFailedPrecondition);
  CHECK_THAT(status.message(), Catch::Contains("fast_failover: this system"));
}

TEST_CASE("a refused connection is reported as on Linux") {
  CHECK_THAT(write_key({.mode = Mode::kRemote, .remote_urls = {"localhost:1"}}, 3s).message(),
             Catch::Contains("connection refused"));
}

TEST_CASE("paths are UTF-8, and may have a drive") {
  const test::TemporaryDirectory directory;
  const std::string folder = directory.path() + "\\größe/日本";
  env::PosixFiles files;
  AgentOptions options = remote_options();
  REQUIRE(files.make_directory(folder).ok());
  REQUIRE(files.replace(folder + "/ü.pem", *files.read(options.tls.ca_file, 1 << 20)).ok());
  options.tls.ca_file = folder + "/ü.pem";
  CHECK(write_key(options).message() == "");
  options.tls = {.ca_path = folder};
  CHECK(write_key(options).message() == "");

  REQUIRE(files.replace(folder + "/ü.hcl", R"(service { name = "web" port = 1 })").ok());
  CHECK(count_instances("file:///" + folder, "web") == 1);
  CHECK(count_instances("file:///" + folder + "/ü.hcl", "web") == 1);
}

TEST_CASE("an edit changes a file's version within the same second") {
  const test::TemporaryDirectory directory;
  const std::string path = directory.write("token", "a"), before = os::file_version(path);
  std::this_thread::sleep_for(50ms);
  CHECK(os::file_version(path) == before);
  CHECK(os::file_version(directory.write("token", "b")) != before);
}

TEST_CASE("the DNS backend finds a service") {
  CHECK(count_instances(std::getenv("TEST_DNS_URL"), "consul") == 1);
}

TEST_CASE("without a CA, the system's roots for TLS servers are trusted") {
  AgentOptions options = remote_options();
  const std::string pem = *env::PosixFiles().read(std::exchange(options.tls.ca_file, ""), 1 << 20);
  CHECK_THAT(write_key(options, 2s).message(), Catch::Contains("certificate"));

  std::vector<BYTE> der(pem.size());
  auto size = static_cast<DWORD>(der.size());
  REQUIRE(
      ::CryptStringToBinaryA(pem.c_str(), 0, CRYPT_STRING_BASE64HEADER, der.data(), &size, nullptr, nullptr));
  const auto install_for = [&](const char* purpose) {  // in the test's own Wine prefix
    // Wine keeps a certificate's first properties, so each copy differs in its signature, which is not
    // checked for a root.
    ++der[size - 1];
    const CERT_CONTEXT* const root = ::CertCreateCertificateContext(X509_ASN_ENCODING, der.data(), size);
    CERT_ENHKEY_USAGE usage{1, const_cast<char**>(&purpose)};
    if (purpose != nullptr) CHECK(::CertSetEnhancedKeyUsage(root, &usage));
    const HCERTSTORE store =
        ::CertOpenStore(CERT_STORE_PROV_SYSTEM_W, 0, 0, CERT_SYSTEM_STORE_LOCAL_MACHINE, L"ROOT");
    CHECK(::CertAddCertificateContextToStore(store, root, CERT_STORE_ADD_REPLACE_EXISTING, nullptr));
    ::CertFreeCertificateContext(root);
    ::CertCloseStore(store, 0);
  };
  install_for(szOID_PKIX_KP_CODE_SIGNING);
  CHECK_THAT(write_key(options, 2s).message(), Catch::Contains("certificate"));
  install_for(nullptr);
  CHECK(write_key(options).message() == "");
}

TEST_CASE("an agent runs on the host's io_context") {
  asio::io_context io;
  Environment environment;
  run_on(io, environment);
  const auto agent = *Agent::start(remote_options(), environment);
  bool written = false;
  agent->kv().put("test/large", std::string(400 << 10, 'x')).then([&](const Result<Index>& index) {
    written = index.ok();
    io.stop();
  });
  io.run_for(20s);
  CHECK(written);
}

TEST_CASE("the clock of locks keeps pace with the steady clock") {
  const auto start = std::chrono::steady_clock::now();
  const Duration before = os::continuous_time();
  std::this_thread::sleep_for(100ms);
  const Duration elapsed = os::continuous_time() - before;
  CHECK(elapsed > 80ms);
  CHECK(elapsed < std::chrono::steady_clock::now() - start + 1ms);
}

}  // namespace
}  // namespace discovery
