#include "lib/foundation/logfile/log_file.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/support/temporary_directory.h"

namespace discovery {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

/// A folder for logs, and a clock that goes on when a test says so.
struct Folder {
  test::TemporaryDirectory directory;
  fs::path path = directory.path();
  std::chrono::system_clock::time_point now{1'700'000'000s};

  LogFile::Options options(const std::string& name) {
    LogFile::Options options;
    options.path = (path / name).string();
    options.clock = [this] { return now; };
    return options;
  }
  std::vector<std::string> files() const {
    std::vector<std::string> names;
    for (const auto& one : fs::directory_iterator(path)) names.push_back(one.path().filename().string());
    std::sort(names.begin(), names.end());
    return names;
  }
  std::string text(const std::string& name) const {
    std::ostringstream text;
    text << std::ifstream(path / name).rdbuf();
    return text.str();
  }
};

TEST_CASE("the active log file has the configured name", "[log]") {
  Folder folder;
  fs::create_directory(folder.path / "dir");
  const auto name = [&](const std::string& path) {
    const auto log = LogFile::open(folder.options(path));
    REQUIRE(log.ok());
    return fs::relative(log->current(), folder.path).string();
  };
  CHECK(name("a.log") == "a.log");
  CHECK(name("a") == "a");
  CHECK(name("a.b.txt") == "a.b.txt");
  CHECK(name("dir") == "dir/consul.log");
  CHECK(name("dir/") == "dir/consul.log");
  CHECK((fs::status(folder.path / "a.log").permissions() & fs::perms::others_all) == fs::perms::none);
}

TEST_CASE("a log continues after its directory is deleted", "[log]") {
  Folder folder;
  fs::create_directory(folder.path / "dir");
  auto log = LogFile::open(folder.options("dir/a.log"));
  REQUIRE(log.ok());
  fs::remove_all(folder.path / "dir");
  log->write("later\n");
  CHECK(folder.text("dir/a.log") == "later\n");
}

TEST_CASE("a log file that is long enough has a successor", "[log]") {
  Folder folder;
  auto options = folder.options("a.log");
  options.max_bytes = 10;
  auto log = LogFile::open(options);
  REQUIRE(log.ok());
  for (const char* line : {"12345\n", "67890\n", "next\n"}) {
    folder.now += 1ns;
    log->write(line);
  }
  CHECK(folder.files() == std::vector<std::string>{"a-1700000000000000003.log", "a.log"});
  CHECK(folder.text("a-1700000000000000003.log") == "12345\n67890\n");
  CHECK(folder.text("a.log") == "next\n");
}

TEST_CASE("a log file that is old enough has a successor", "[log]") {
  Folder folder;
  auto options = folder.options("a.log");
  options.max_age = 1h;
  auto log = LogFile::open(options);
  REQUIRE(log.ok());
  folder.now += 59min;
  log->write("one\n");
  folder.now += 1min;
  log->write("two\n");
  CHECK(folder.text("a-1700003600000000000.log") == "one\n");
  CHECK(folder.text("a.log") == "two\n");
}

TEST_CASE("a restart appends to the log file, and a link is never rotated", "[log]") {
  Folder folder;
  for (const char* line : {"one\n", "two\n"}) LogFile::open(folder.options("a.log"))->write(line);
  fs::create_symlink("a.log", folder.path / "link");
  auto options = folder.options("link");
  options.max_bytes = 1;
  LogFile::open(options)->write("three\n");
  CHECK(folder.text("a.log") == "one\ntwo\nthree\n");
  CHECK(folder.files() == std::vector<std::string>{"a.log", "link"});
}

TEST_CASE("the oldest log files go", "[log]") {
  Folder folder;
  for (const char* other : {"a-x.log", "a-.log", "b-1.log", "a-1.txt"}) {
    std::ofstream(folder.path / other) << "not one of them";
  }
  const std::size_t others = folder.files().size();
  auto options = folder.options("a.log");
  options.max_bytes = 1;
  SECTION("beyond a number") {
    options.max_files = 2;
    auto log = LogFile::open(options);
    REQUIRE(log.ok());
    for (int i = 0; i < 5; ++i) {
      folder.now += 1ns;
      log->write("line\n");
    }
    // Those that are there when a new one is begun count.
    CHECK(folder.files().size() == others + 3);
    CHECK(folder.text("a-1700000000000000005.log") == "line\n");
  }
  SECTION("all of them") {
    options.max_files = -1;
    auto log = LogFile::open(options);
    REQUIRE(log.ok());
    log->write("line\n");
    folder.now += 1ns;
    log->write("line\n");
    CHECK(folder.files().size() == others + 1);
  }
  SECTION("none") {
    auto log = LogFile::open(options);
    REQUIRE(log.ok());
    for (int i = 0; i < 5; ++i) {
      log->write("line\n");
      folder.now += 1ns;
    }
    CHECK(folder.files().size() == others + 5);
  }
  SECTION("when a program starts as well") {
    for (const char* name : {"a-1.log", "a-2.log", "a-3.log"}) std::ofstream(folder.path / name) << "old";
    options.max_files = 1;
    REQUIRE(LogFile::open(options).ok());
    CHECK(folder.files().size() == others + 2);
    CHECK(folder.text("a-3.log") == "old");
  }
}

TEST_CASE("a log file that cannot be opened is named", "[log]") {
  Folder folder;
  const auto log = LogFile::open(folder.options("none/a.log"));
  REQUIRE_FALSE(log.ok());
  CHECK(log.status().message().find("none/a.log: No such file") != std::string::npos);
}

}  // namespace
}  // namespace discovery
