// main() of every test program. Besides Catch2's own report it can leave a tally, one line for each test
// case, from which scripts/test counts; a line says when a case starts too, so that a crash can be put down
// to its test case.
#define CATCH_CONFIG_RUNNER
#define CATCH_CONFIG_EXTERNAL_INTERFACES
#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

namespace {

// Writes to the folder named by DISCOVERY_TEST_TALLY, to a file named after the program; each line is flushed
// at once.
class Tally : public Catch::TestEventListenerBase {
 public:
  using Base = Catch::TestEventListenerBase;
  using Base::Base;

  void testRunStarting(const Catch::TestRunInfo&) override {
    if (const char* folder = std::getenv("DISCOVERY_TEST_TALLY")) {
      out_.open(std::string(folder) + "/" + program_invocation_short_name + ".tally", std::ios::trunc);
    }
  }

  void testCaseStarting(const Catch::TestCaseInfo& info) override {
    name_ = info.name;
    line("start");
  }

  void testCaseEnded(const Catch::TestCaseStats& stats) override {
    line(stats.totals.assertions.allOk() ? "pass" : "fail");
  }

 private:
  void line(const char* what) {
    if (out_.is_open()) out_ << what << '\t' << name_ << std::endl;
  }

  std::ofstream out_;
  std::string name_;
};

CATCH_REGISTER_LISTENER(Tally)

}  // namespace

// DISCOVERY_TEST_FILTER holds a Catch2 test specification, for runs through ctest.
int main(int argc, char** argv) {
  std::vector<char*> arguments(argv, argv + argc);
  if (char* filter = std::getenv("DISCOVERY_TEST_FILTER")) arguments.push_back(filter);
  return Catch::Session().run(static_cast<int>(arguments.size()), arguments.data());
}
