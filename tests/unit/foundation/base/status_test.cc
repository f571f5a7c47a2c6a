#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <string>

#include <catch2/catch.hpp>

#include <discovery/status.h>

namespace discovery {
namespace {

TEST_CASE("a status has a message that can be used as a string", "[status]") {
  const Status failed(Code::kNotFound, "no such thing");
  REQUIRE("there is " + failed.message() == "there is no such thing");
  REQUIRE(std::string(failed.message().c_str()) == "no such thing");
  REQUIRE(Status().message().empty());
}

TEST_CASE("who uses the value of a failed result is told why there is none", "[status]") {
  std::array<int, 2> pipe{};
  REQUIRE(::pipe(pipe.data()) == 0);
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    std::signal(SIGABRT, SIG_DFL);  // the test framework has its own
    ::dup2(pipe[1], STDERR_FILENO);
    const Result<std::string> result(Status(Code::kUnavailable, "nobody answers"));
    ::_exit(static_cast<int>(result->size()));
  }
  ::close(pipe[1]);
  std::string said;
  std::array<char, 256> buffer{};
  for (ssize_t size = 0; (size = ::read(pipe[0], buffer.data(), buffer.size())) > 0;)
    said.append(buffer.data(), static_cast<std::size_t>(size));
  ::close(pipe[0]);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  REQUIRE((WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT));
  REQUIRE(said.find("unavailable: nobody answers") != std::string::npos);
}

}  // namespace
}  // namespace discovery
