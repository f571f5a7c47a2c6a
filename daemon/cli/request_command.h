#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "daemon/cli/command.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "lib/foundation/codec/json_reader.h"

namespace discovery::cli {

/// A command with at most one argument, for an endpoint that Consul does not have.
class RequestCommand : public Command {
 public:
  /// `argument` names the required argument, and is a literal; empty: there is none.
  explicit RequestCommand(std::string_view argument) : argument_(argument) {}

  void declare(FlagSet& flags) override { http_.declare(flags); }

  int run(Context& context, const std::vector<std::string>& args) final {
    const std::size_t expected = argument_.empty() ? 0 : 1;
    if (args.size() > expected) return fail_too_many(context, std::to_string(expected), args.size());
    if (args.size() < expected || (expected == 1 && args[0].empty()))
      return fail(context, "Error! Missing " + std::string(argument_) + " argument");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Status status = execute(context, *client, args.empty() ? "" : args[0]);
    return status.ok() ? kExitSuccess : fail(context, "Error! ", status);
  }

 protected:
  virtual Status execute(Context& context, ApiClient& client, const std::string& argument) = 0;

  /// Prints an answer that fetch() has decoded, for -format=json.
  static Status print_answer(Context& context, std::string_view json) {
    return print_json_text(context, json) == kExitSuccess ? Status()
                                                          : Status(Code::kInternal, "invalid JSON");
  }

  /// Sends a request and decodes its JSON answer, whose text goes to `json` if that is given.
  template <class T = bool>
  static Result<T> fetch(ApiClient& client, const ApiRequest& request, std::string* json = nullptr) {
    const Result<ApiResponse> response = client.send(request);
    if (!response.ok()) return response.status();
    if (response->status == kNotFound)
      return Status(Code::kNotFound, "The agent does not support this command; it needs a newer discoveryd");
    if (response->status != kOk) return unexpected_response(*response);
    if (json != nullptr) *json = response->body;
    T value{};
    if (Status status = codec::from_json(response->body, value, {.ignore_unknown_fields = true});
        !status.ok())
      return status;
    return value;
  }

 private:
  const std::string_view argument_;
  HttpOptions http_;
};

}  // namespace discovery::cli
