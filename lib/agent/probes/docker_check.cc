// Docker checks: a program's exit code inside of a container
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#docker-checks).

#include "lib/agent/probes/docker_check.h"

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "lib/agent/health/probe.h"
#include "lib/agent/probes/bounded_probe.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/net/dial/url.h"
#include "lib/net/http1/client.h"

namespace discovery::health {
namespace {

constexpr std::string_view kDefaultHost = "unix:///var/run/docker.sock";
/// Of what the engine says about a program, as opposed to what that says.
constexpr std::size_t kMaxAnswer = 64U << 10;
constexpr int kOk = 200;
constexpr int kCreated = 201;
constexpr int kNotFound = 404;
constexpr int kConflict = 409;

/// What the engine says of a program: its id, or how it ended.
struct Exec {
  std::string id;
  std::int64_t exit_code = 0;
};

template <class Archive, codec::Described<Exec> R>
void describe(Archive& archive, R& exec) {
  archive.field("Id", exec.id);
  archive.field("ExitCode", exec.exit_code);
}

/// What is asked for: a program in the container whose output is wanted.
std::string creation(const std::vector<std::string>& arguments) {
  std::string json;
  codec::JsonWriter writer(json);
  writer.begin_object();
  for (const auto& [name, value] : {std::pair("AttachStdin", false), std::pair("AttachStdout", true),
                                    std::pair("AttachStderr", true), std::pair("Tty", false)}) {
    writer.key(name);
    writer.boolean(value);
  }
  writer.field("Cmd", arguments);
  writer.end_object();
  return json;
}

/// Has the engine start a program, awaits its output, and asks how it ended.
class DockerProbe final : public BoundedProbe {
 public:
  DockerProbe(ProbeWorld& world, const model::CheckSpec& spec, std::size_t max_output)
      : BoundedProbe(world, timeout_of(spec, kProgramTimeout)),
        container_(spec.docker_container_id),
        arguments_(spec.args),
        max_output_(max_output) {}

 private:
  using Answered = UniqueFunction<void(const Result<http1::ClientResponse>&)>;

  void run() override {
    auto host = parse_docker_host(world().docker_host);
    if (!host.ok()) return fail_soon(std::string(host.status().message()));
    host_ = *std::move(host);
    end_after(timeout(), {Health::kCritical, 0,
                          "Timed out (" + base::format_go_duration(timeout()) + ") running check"});
    ask("POST", "/containers/" + base::percent_encode(container_) + "/exec", creation(arguments_), kMaxAnswer,
        [this](const Result<http1::ClientResponse>& answer) { on_created(answer); });
  }

  void on_created(const Result<http1::ClientResponse>& answer) {
    const std::string failed = "create exec failed ";
    if (!answer.ok()) return fail(failed + "for container " + container_ + ": " + reason(answer));
    if (answer->status == kNotFound) return fail(failed + "for unknown container " + container_);
    if (answer->status == kConflict)
      return fail(failed + "since container " + container_ + " is paused or stopped");
    if (answer->status != kCreated) return fail(failed + "for container " + container_ + unexpected(*answer));
    const Result<Exec> exec = read(*answer);
    if (!exec.ok()) {
      return fail("create exec response for container " + container_ +
                  " cannot be parsed: " + std::string(exec.status().message()));
    }
    exec_ = exec->id;
    ask("POST", exec_path("/start"), R"({"Detach":false,"Tty":true})", max_output_,
        [this](const Result<http1::ClientResponse>& output) { on_output(output); });
  }

  void on_output(const Result<http1::ClientResponse>& answer) {
    const std::string failed = "start exec failed ";
    if (!answer.ok()) return fail(failed + "for container " + container_ + ": " + reason(answer));
    if (answer->status == kNotFound) return fail(failed + unknown_exec());
    if (answer->status == kConflict)
      return fail(failed + "since container " + container_ + " is paused or stopped");
    if (answer->status != kOk) return fail(failed + "for container " + container_ + unexpected(*answer));
    output_ = captured_output(answer->body, answer->body_size);
    ask("GET", exec_path("/json"), {}, kMaxAnswer,
        [this](const Result<http1::ClientResponse>& end) { on_inspected(end); });
  }

  void on_inspected(const Result<http1::ClientResponse>& answer) {
    const std::string failed = "inspect exec failed ";
    if (!answer.ok()) return fail(failed + "for container " + container_ + ": " + reason(answer));
    if (answer->status == kNotFound) return fail(failed + unknown_exec());
    if (answer->status != kOk) return fail(failed + "for container " + container_ + unexpected(*answer));
    const Result<Exec> exec = read(*answer);
    if (!exec.ok()) {
      return fail("inspect exec response for container " + container_ +
                  " cannot be parsed: " + std::string(exec.status().message()));
    }
    end({health_of_exit(exec->exit_code), static_cast<int>(exec->exit_code), std::move(output_)});
  }

  static Result<Exec> read(const http1::ClientResponse& answer) {
    Exec exec;
    if (Status status = codec::from_json(answer.body, exec, {.ignore_unknown_fields = true}); !status.ok())
      return status;
    return exec;
  }

  std::string exec_path(std::string_view what) const {
    return "/exec/" + base::percent_encode(exec_) + std::string(what);
  }
  std::string unknown_exec() const { return "for container " + container_ + ": invalid exec id " + exec_; }
  static std::string unexpected(const http1::ClientResponse& answer) {
    return " with status " + std::to_string(answer.status) + ": " + answer.body;
  }
  /// In the words of Go.
  std::string reason(const Result<http1::ClientResponse>& answer) const {
    return (asked_get_ ? "Get " : "Post ") + base::go_quote("http://" + host_.address + path_) + ": " +
           std::string(answer.status().message());
  }

  /// The engine closes the connection behind a program's output, so each request has one of its own.
  void ask(std::string method, std::string path, std::string body, std::size_t max_body, Answered answered) {
    asked_get_ = method == "GET";
    path_ = std::move(path);
    answered_ = std::move(answered);
    http1::ClientRequest request{std::move(method), path_, host_.authority, {}, std::move(body)};
    if (!request.body.empty()) request.headers.add("Content-Type", "application/json");
    const auto encoded = http1::encode(request);
    if (!encoded.ok()) return fail_soon(std::string(encoded.status().message()));
    fetch_.reset();  // it holds the request before
    request_ = *encoded;
    opening_ = open_target(
        world(), host_.route, left(), [this, max_body](Result<std::unique_ptr<env::Stream>> stream) {
          if (!stream.ok()) return answer(stream.status());
          const http1::ClientLimits limits{.timeout = left(),
                                           .max_body_bytes = max_body,
                                           .keep_end = true,
                                           .keep_fields = false,
                                           .buffers = &world().buffers};
          fetch_ =
              http1::round_trip(world().env, *std::move(stream), request_, limits,
                                [this](const Result<http1::ClientResponse>& response) { answer(response); });
        });
  }
  void answer(const Result<http1::ClientResponse>& response) {
    Answered answered = std::move(answered_);
    answered(response);  // may destroy this
  }

  void rest() override {
    fetch_.reset();
    opening_.reset();
    output_.clear();
  }

  const std::string container_;
  const std::vector<std::string> arguments_;
  const std::size_t max_output_;

  // Of a run.
  DockerHost host_;
  std::string exec_;    // the engine's id of the program
  std::string output_;  // of the program
  std::string path_;    // of the latest request
  bool asked_get_ = false;
  http1::EncodedRequest request_;
  Answered answered_;
  std::unique_ptr<Opening> opening_;
  std::unique_ptr<http1::Fetch> fetch_;
};

}  // namespace

Result<DockerHost> parse_docker_host(std::string_view text) {
  if (text.empty()) text = kDefaultHost;
  constexpr std::string_view kUnix = "unix://";
  constexpr std::string_view kTcp = "tcp://";
  if (text.starts_with(kUnix)) {
    const std::string path(text.substr(kUnix.size()));
    return DockerHost{{.host = path}, base::percent_encode(path), "docker"};
  }
  const Status refused = invalid_argument("unable to parse docker host `" + std::string(text) + "`");
  if (!text.starts_with(kTcp)) return refused;
  const std::string_view rest = text.substr(kTcp.size());
  const std::string authority(rest.substr(0, rest.find('/')));
  const auto target = base::split_host_port(authority);
  if (!target.ok()) return refused;
  return DockerHost{{.host = target->first, .port = target->second}, authority, authority};
}

std::unique_ptr<Probe> make_docker_probe(ProbeWorld& world, const model::CheckSpec& spec,
                                         std::size_t max_output) {
  return std::make_unique<DockerProbe>(world, spec, max_output);
}

}  // namespace discovery::health
