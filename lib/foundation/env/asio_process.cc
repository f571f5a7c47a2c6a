#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <utility>
#include <vector>

#include <asio/post.hpp>

#include "lib/foundation/base/backoff.h"
#include "lib/foundation/env/asio_loop.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/posix.h"
#include "lib/foundation/env/reactor.h"
#include "lib/foundation/env/tail_buffer.h"
#include "lib/foundation/os/files.h"
#include "lib/foundation/os/process.h"

namespace discovery::env {
namespace {

using Done = UniqueFunction<void(Result<ProcessResult>)>;

/// A file with `input`, at its beginning; or /dev/null.
Result<UniqueFd> make_input(const std::string& input) {
  UniqueFd fd(input.empty() ? ::open("/dev/null", O_RDONLY | O_CLOEXEC)
                            : os::open_anonymous_file("input", input));
  if (!fd.valid()) return posix_error("cannot create the child process's standard input", errno);
  return fd;
}

/// This process's environment with what is added to it, and the pointers that exec takes.
class ChildEnvironment {
 public:
  explicit ChildEnvironment(const std::vector<std::pair<std::string, std::string>>& added) {
    for (const auto& [name, value] : added) added_.push_back(name + "=" + value);
    for (char** entry = os::environment(); entry != nullptr && *entry != nullptr; ++entry) {
      const std::string_view text = *entry;
      const std::string_view name = text.substr(0, text.find('='));
      const bool replaced =
          std::any_of(added.begin(), added.end(), [&](const auto& one) { return one.first == name; });
      if (!replaced) pointers_.push_back(*entry);
    }
    for (auto& entry : added_) pointers_.push_back(entry.data());
    pointers_.push_back(nullptr);
  }
  char** get() { return pointers_.data(); }

 private:
  std::vector<std::string> added_;
  std::vector<char*> pointers_;
};

/// Starts the program in a process group of its own with ordinary signals; returns its id.
Result<pid_t> start_child(ProcessOptions& options, int input, int output, int errors) {
  if (options.arguments.empty()) return invalid_argument("the command is empty");
  std::vector<char*> arguments;
  for (auto& argument : options.arguments) arguments.push_back(argument.data());
  arguments.push_back(nullptr);
  ChildEnvironment environment(options.environment);

  posix_spawnattr_t attributes{};
  posix_spawn_file_actions_t actions{};
  ::posix_spawnattr_init(&attributes);
  ::posix_spawn_file_actions_init(&actions);
  sigset_t none{};
  sigset_t all{};
  sigemptyset(&none);
  sigfillset(&all);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setsigdefault(&attributes, &all);
  ::posix_spawnattr_setpgroup(&attributes, 0);
  constexpr int kFlags = POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF;
  ::posix_spawnattr_setflags(&attributes, static_cast<short>(kFlags | os::spawn_isolation_flags()));
  ::posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, errors, STDERR_FILENO);
  pid_t child = -1;
  const int error =
      ::posix_spawnp(&child, arguments.front(), &actions, &attributes, arguments.data(), environment.get());
  ::posix_spawn_file_actions_destroy(&actions);
  ::posix_spawnattr_destroy(&attributes);
  if (error != 0) return posix_error("cannot run " + options.arguments.front(), error);
  return child;
}

/// A program under way; held by the Process and by what waits in the reactor.
class Child final : public base::LocalCounted<Child> {
 public:
  Child(AsioLoop& loop, ProcessOptions options, Done done)
      : loop_(loop.shared_from_this()),
        output_{Descriptor(loop.io), TailBuffer(options.max_output)},
        errors_{Descriptor(loop.io), TailBuffer(options.max_output)},
        exit_(loop.io),
        timer_(loop.io),
        poll_(loop.io),
        options_(std::move(options)),
        done_(std::move(done)) {}
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;
  /// A child that is still there when the loop goes is killed, and no zombie stays.
  ~Child() {
    if (pid_ < 0) return;
    kill();
    while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
    }
  }

  void start() {
    if (Status begun = begin(); !begun.ok()) {
      kill();
      asio::post(loop_->io, [self = base::Ref<Child>::share(this), begun] { self->finish(begun); });
      return;
    }
    wait_for_output(output_);
    if (options_.separate_errors) wait_for_output(errors_);
    if (exit_.is_open()) {
      exit_.async_wait(Descriptor::wait_read,
                       [self = base::Ref<Child>::share(this)](const asio::error_code&) { self->reap(0); });
    } else {
      poll_exit(0);
    }
    timer_.expires_after(options_.timeout);
    timer_.async_wait([self = base::Ref<Child>::share(this)](const asio::error_code& error) {
      if (error || self->pid_ < 0) return;
      self->result_.timed_out = true;
      self->kill();
    });
  }

  void abandon() {
    done_ = nullptr;
    kill();
  }

 private:
  /// An output of the program.
  struct Capture {
    Descriptor pipe;
    TailBuffer tail;
  };

  /// Returns the end that the program writes to.
  static Result<UniqueFd> open_pipe(Capture& capture) {
    std::array<os::Handle, 2> ends{};
    if (!os::open_pipe(ends)) return posix_error("cannot create a pipe", errno);
    UniqueFd ours(ends[0]);
    UniqueFd theirs(ends[1]);
    ::fcntl(ours.get(), F_SETFL, O_NONBLOCK);  // only the end that is read here
    asio::error_code error;
    capture.pipe.assign(ours.get(), error);
    if (error) return posix_error("cannot poll the child process's output", error.value());
    ours.release();
    return theirs;
  }

  Status begin() {
    const Result<UniqueFd> output = open_pipe(output_);
    if (!output) return output.status();
    const Result<UniqueFd> errors = options_.separate_errors ? open_pipe(errors_) : UniqueFd();
    if (!errors) return errors.status();
    Result<UniqueFd> input = make_input(options_.input);
    if (!input) return input.status();
    Result<pid_t> child =
        start_child(options_, input->get(), output->get(), (errors->valid() ? errors : output)->get());
    if (!child) return child.status();
    pid_ = *child;
    asio::error_code error;
    UniqueFd ended(os::open_exit_handle(pid_));
    if (!ended.valid()) return {};  // the child is polled
    exit_.assign(ended.get(), error);
    if (error) return posix_error("cannot monitor the child process", error.value());
    ended.release();
    return {};
  }

  void wait_for_output(Capture& capture) {
    capture.pipe.async_wait(Descriptor::wait_read,
                            [self = base::Ref<Child>::share(this), &capture](const asio::error_code& error) {
                              if (!error && read_output(capture)) self->wait_for_output(capture);
                            });
  }

  /// Takes what is there; returns whether more may come.
  static bool read_output(Capture& capture) {
    std::array<char, 16384> buffer;
    // A program that writes without end must not keep the loop.
    for (int round = 0; round < 16; ++round) {
      const ssize_t got = ::read(capture.pipe.native_handle(), buffer.data(), buffer.size());
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return errno == EAGAIN;
      if (got == 0) return false;
      capture.tail.append({buffer.data(), static_cast<std::size_t>(got)});
    }
    return true;
  }

  void poll_exit(std::uint64_t retry) {
    static constexpr base::Backoff kBackoff{std::chrono::milliseconds(1), std::chrono::milliseconds(50)};
    poll_.expires_after(kBackoff.delay(retry));
    poll_.async_wait([self = base::Ref<Child>::share(this), retry](const asio::error_code&) {
      self->reap(WNOHANG);
      if (self->pid_ > 0) self->poll_exit(retry + 1);
    });
  }

  void reap(int wait_flags) {
    int status = 0;
    if (pid_ < 0) return;
    pid_t reaped = -1;
    do {
      reaped = ::waitpid(pid_, &status, wait_flags);
    } while (reaped < 0 && errno == EINTR);
    if (reaped == 0) return;
    pid_ = -1;
    if (reaped < 0 && !result_.timed_out) {
      return finish(Status(Code::kUnavailable,
                           "the exit status of " + options_.arguments.front() +
                               " is unknown: this process ignores SIGCHLD or reaps children elsewhere"));
    }
    read_output(output_);
    if (options_.separate_errors) read_output(errors_);
    result_.exit_code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    if (reaped < 0) result_.exit_code = 128 + SIGKILL;
    result_.output_size = output_.tail.total();
    result_.output = output_.tail.take();
    result_.errors = errors_.tail.take();
    finish(std::move(result_));
  }

  void kill() {
    if (pid_ > 0) ::kill(-pid_, SIGKILL);
  }

  void finish(Result<ProcessResult> result) {
    asio::error_code ignored;
    output_.pipe.close(ignored);
    errors_.pipe.close(ignored);
    exit_.close(ignored);
    timer_.cancel();
    if (!done_) return;
    Done done = std::move(done_);
    loop_->turn([&] { done(std::move(result)); });
  }

  const std::shared_ptr<AsioLoop> loop_;
  Capture output_;
  Capture errors_;
  Descriptor exit_;
  AsioLoop::Timer timer_;
  AsioLoop::Timer poll_;
  ProcessOptions options_;
  ProcessResult result_;
  Done done_;
  pid_t pid_ = -1;
};

class AsioProcess final : public Process {
 public:
  explicit AsioProcess(base::Ref<Child> child) : child_(std::move(child)) {}
  AsioProcess(const AsioProcess&) = delete;
  AsioProcess& operator=(const AsioProcess&) = delete;
  ~AsioProcess() override { child_->abandon(); }

 private:
  base::Ref<Child> child_;
};

}  // namespace

std::unique_ptr<Process> asio_spawn(AsioLoop& loop, ProcessOptions options, Done done) {
  auto child = base::Ref<Child>::share(new Child(loop, std::move(options), std::move(done)));
  child->start();
  return std::make_unique<AsioProcess>(std::move(child));
}

}  // namespace discovery::env
