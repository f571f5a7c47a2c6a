#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/format.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "daemon/cli/review.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::cli {
namespace {

constexpr const char* kExact = "/v1/connect/intentions/exact";

Query ends(const std::string& source, const std::string& destination) {
  return {{"source", source}, {"destination", destination}};
}

/// The way to one intention, which is named by its ID or by its two services.
std::optional<ApiRequest> request_for(const std::vector<std::string>& args) {
  if (args.size() == 1) return ApiRequest{.path = "/v1/connect/intentions/" + escape_path(args[0])};
  if (args.size() == 2) return ApiRequest{.path = kExact, .query = ends(args[0], args[1])};
  return std::nullopt;
}

/// "web => db (allow)"
std::string label(const rapidjson::Value& intention) {
  const std::string action = text_of(intention, "Action");
  const rapidjson::Value* const permissions = find_member(intention, "Permissions");
  const bool by_request = permissions != nullptr && permissions->IsArray() && !permissions->Empty();
  return text_of(intention, "SourceName") + " => " + text_of(intention, "DestinationName") + " (" +
         (by_request ? std::to_string(permissions->Size()) + " permissions" : action) + ")";
}

class IntentionCreate final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd intention create [options] SRC DST\n"
           "       discoveryd intention create [options] -file FILE...\n"
           "\n"
           "  Creates an intention that allows or denies connections from SRC to DST, or reads\n"
           "  intentions from JSON files.\n"
           "\n"
           "      $ discoveryd intention create -deny web db\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"allow", "", "Allow connections. This is the default."}, allow_);
    flags.add({"deny", "", "Deny connections."}, deny_);
    flags.add({"file", "", "The arguments are files with one intention each."}, from_files_);
    flags.add({"replace", "", "Replace an existing intention."}, replace_);
    flags.add({"meta", "key=value", "Metadata of the intention. Repeatable."}, meta_);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (allow_ && deny_) return fail(context, "Only one of -allow or -deny may be specified.");
    const Result<std::vector<std::string>> intentions = read_intentions(args, context.in);
    if (!intentions.ok()) return fail(context, "Error: ", intentions.status());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    for (const std::string& json : *intentions) {
      Result<rapidjson::Document> intention = parse_reply(json);
      if (!intention.ok()) return fail(context, "Error: ", intention.status());
      respell_members(*intention, {"SourceName", "DestinationName", "Action", "Permissions"});
      if (const int exit = create(context, *client, json, *intention); exit != kExitSuccess) return exit;
      model::Review review{
          .services = {text_of(*intention, "SourceName"), text_of(*intention, "DestinationName")}};
      std::erase_if(review.services,
                    [](const std::string& name) { return name.find_first_of("*/") != std::string::npos; });
      print_review(context, *client, review);
    }
    return kExitSuccess;
  }

 private:
  /// Their JSON texts.
  Result<std::vector<std::string>> read_intentions(const std::vector<std::string>& args,
                                                   std::istream& in) const {
    std::vector<std::string> intentions;
    if (from_files_) {
      for (const std::string& path : args) {
        Result<std::string> text = path == "-" ? load_data(path, in) : read_file(path);
        if (!text.ok()) return text.status();
        if (const Status status = parse_reply(*text).status(); !status.ok())
          return invalid_argument(path + ": " + status.message());
        intentions.push_back(*std::move(text));
      }
      return intentions;
    }
    if (args.size() != 2) return invalid_argument("Must specify two arguments: source and destination");
    std::string json;
    codec::JsonWriter writer(json);
    writer.begin_object();
    writer.field("SourceName", args[0]);
    writer.field("DestinationName", args[1]);
    writer.field("SourceType", std::string_view("consul"));
    writer.field("Action", std::string_view(deny_ ? "deny" : "allow"));
    if (!meta_.empty()) writer.field("Meta", meta_);
    writer.end_object();
    intentions.push_back(std::move(json));
    return intentions;
  }

  int create(Context& context, ApiClient& client, const std::string& json,
             const rapidjson::Value& intention) {
    ApiRequest request{
        .method = "POST", .path = "/v1/connect/intentions", .body = json, .content_type = "application/json"};
    if (replace_) {
      const Result<std::string> id =
          find_id(client, text_of(intention, "SourceName"), text_of(intention, "DestinationName"));
      if (!id.ok()) return fail(context, "Error looking up intention for replacement: ", id.status());
      if (!id->empty()) {
        request.method = "PUT";
        request.path += "/" + escape_path(*id);
        const Result<std::string> replaced = client.call(request);
        if (!replaced.ok()) return fail(context, "Error replacing intention: ", replaced.status());
        return kExitSuccess;
      }
    }
    const Result<std::string> created = client.call(request);
    if (!created.ok()) {
      return fail(context, "Error creating intention " + base::go_quote(label(intention)) + ": ",
                  created.status());
    }
    context.out << "Created: " << label(intention) << '\n';
    return kExitSuccess;
  }

  /// The ID of the intention between two services; empty if there is none.
  static Result<std::string> find_id(ApiClient& client, const std::string& source,
                                     const std::string& destination) {
    const Result<ApiResponse> response = client.send({.path = kExact, .query = ends(source, destination)});
    if (!response.ok()) return response.status();
    if (response->status == kNotFound) return std::string();
    if (response->status != kOk) return unexpected_response(*response);
    const Result<rapidjson::Document> found = parse_reply(response->body);
    if (!found.ok()) return found.status();
    return text_of(*found, "ID");
  }

  HttpOptions http_;
  bool allow_ = false, deny_ = false, from_files_ = false, replace_ = false;
  KeyValues meta_;
};

class IntentionCheck final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd intention check [options] SRC DST\n"
           "\n"
           "  Checks whether SRC may connect to DST. Prints \"Allowed\" and exits with 0, or \"Denied\"\n"
           "  and exits with 1. Exits with 2 on an error.\n";
  }

  void declare(FlagSet& flags) override {
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    constexpr int kExitError = 2;
    if (args.size() != 2) {
      fail(context, "Error: command requires exactly two arguments: src and dst");
      return kExitError;
    }
    Result<ApiClient> client = http_.connect(context.env);
    const Result<std::string> body =
        client.ok() ? client->call({.path = "/v1/connect/intentions/check", .query = ends(args[0], args[1])})
                    : client.status();
    const Result<rapidjson::Document> answer = body.ok() ? parse_reply(*body) : body.status();
    if (!answer.ok()) {
      fail(context, "Error checking the connection: ", answer.status());
      return kExitError;
    }
    const rapidjson::Value* const allowed = find_member(*answer, "Allowed");
    const bool allows = allowed != nullptr && allowed->IsTrue();
    if (format_.is_json()) return print_json(context, *answer, allows ? kExitSuccess : kExitFailure);
    context.out << (allows ? "Allowed" : "Denied") << '\n';
    return allows ? kExitSuccess : kExitFailure;
  }

 private:
  HttpOptions http_;
  OutputFormat format_;
};

class IntentionGet final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd intention get [options] (SRC DST | ID)\n"
           "\n"
           "  Shows the details of an intention.\n";
  }

  void declare(FlagSet& flags) override {
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    const std::optional<ApiRequest> request = request_for(args);
    if (!request) return fail(context, "command requires exactly 1 or 2 arguments");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<ApiResponse> response = client->send(*request);
    if (!response.ok()) return fail(context, "Error reading the intention: ", response.status());
    if (response->status == kNotFound) {
      return fail(context, args.size() == 1 ? "Intention not found with ID " + base::go_quote(args[0])
                                            : "Intention not found with source " + base::go_quote(args[0]) +
                                                  " and destination " + base::go_quote(args[1]));
    }
    if (response->status != kOk)
      return fail(context, "Error reading the intention: ", unexpected_response(*response));
    const Result<rapidjson::Document> intention = parse_reply(response->body);
    if (!intention.ok()) return fail(context, "Error reading the intention: ", intention.status());
    if (format_.is_json()) return print_json(context, *intention);
    show(context, *intention);
    return kExitSuccess;
  }

 private:
  static void show(Context& context, const rapidjson::Value& intention) {
    std::vector<std::vector<std::string>> rows = {{"Source:", text_of(intention, "SourceName")},
                                                  {"Destination:", text_of(intention, "DestinationName")}};
    const std::array<std::pair<const char*, const char*>, 3> optional{
        {{"Action", "Action:"}, {"ID", "ID:"}, {"Description", "Description:"}}};
    for (const auto& [member, title] : optional) {
      if (std::string text = text_of(intention, member); !text.empty())
        rows.push_back({title, std::move(text)});
    }
    for (const auto& [key, value] : pairs_of(intention, "Meta"))
      rows.push_back({"Meta[" + key + "]:", value});
    if (std::string made = text_of(intention, "CreatedAt"); !made.empty())
      rows.push_back({"Created At:", std::move(made)});
    context.out << columns(rows) << '\n';
    const rapidjson::Value* const permissions = find_member(intention, "Permissions");
    if (permissions == nullptr) return;
    if (const Result<std::string> text = lay_out(to_text(*permissions), true); text.ok())
      context.out << "Permissions:\n" << *text << '\n';
  }

  HttpOptions http_;
  OutputFormat format_;
};

class IntentionDelete final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd intention delete [options] (SRC DST | ID)\n"
           "\n"
           "  Deletes an intention. It succeeds even if there is none between the two services.\n";
  }

  void declare(FlagSet& flags) override { http_.declare(flags); }

  int run(Context& context, const std::vector<std::string>& args) override {
    std::optional<ApiRequest> request = request_for(args);
    if (!request) return fail(context, "command requires exactly 1 or 2 arguments");
    request->method = "DELETE";
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<std::string> done = client->call(*request);
    if (!done.ok()) return fail(context, "Error deleting the intention: ", done.status());
    context.out << "Intention deleted.\n";
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
};

class IntentionList final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd intention list [options]\n"
           "\n"
           "  Lists all intentions in order of precedence.\n";
  }

  void declare(FlagSet& flags) override {
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    constexpr int kExitNone = 2;
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<std::string> body = client->call({.path = "/v1/connect/intentions"});
    if (!body.ok()) return fail(context, "Failed to retrieve the intentions list: ", body.status());
    const Result<rapidjson::Document> list = parse_reply(*body);
    if (!list.ok()) return fail(context, "Failed to retrieve the intentions list: ", list.status());
    const bool none = !list->IsArray() || list->Empty();
    if (format_.is_json()) return print_json_list(context, &*list, none ? kExitNone : kExitSuccess);
    if (none) {
      fail(context, "There are no intentions.");
      return kExitNone;
    }
    std::vector<std::vector<std::string>> rows = {{"ID", "Source", "Action", "Destination", "Precedence"}};
    for (const rapidjson::Value& one : list->GetArray()) {
      rows.push_back({text_of(one, "ID"), text_of(one, "SourceName"), text_of(one, "Action"),
                      text_of(one, "DestinationName"), std::to_string(number_of(one, "Precedence"))});
    }
    context.out << columns(rows) << '\n';
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
  OutputFormat format_;
};

class IntentionMatch final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd intention match [options] SRC|DST\n"
           "\n"
           "  Lists the intentions that apply to connections to a service, or with -source from it, in\n"
           "  order of precedence.\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"destination", "", "Match the service as the destination. This is the default."},
              by_destination_);
    flags.add({"source", "", "Match the service as the source."}, by_source_);
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (args.size() != 1) return fail(context, "Error: command requires exactly one argument: src or dst");
    if (by_source_ && by_destination_)
      return fail(context, "Error: only one of -source or -destination may be specified");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<std::string> body =
        client->call({.path = "/v1/connect/intentions/match",
                      .query = {{"by", by_source_ ? "source" : "destination"}, {"name", args[0]}}});
    if (!body.ok()) return fail(context, "Error matching the connection: ", body.status());
    const Result<rapidjson::Document> matches = parse_reply(*body);
    if (!matches.ok()) return fail(context, "Error matching the connection: ", matches.status());
    const rapidjson::Value* const list = find_member(*matches, args[0].c_str());
    if (format_.is_json()) return print_json_list(context, list);
    if (list == nullptr || !list->IsArray()) return kExitSuccess;
    for (const rapidjson::Value& one : list->GetArray()) context.out << label(one) << '\n';
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
  OutputFormat format_;
  bool by_source_ = false, by_destination_ = false;
};

}  // namespace

std::unique_ptr<Command> make_intention_check() { return std::make_unique<IntentionCheck>(); }
std::unique_ptr<Command> make_intention_create() { return std::make_unique<IntentionCreate>(); }
std::unique_ptr<Command> make_intention_delete() { return std::make_unique<IntentionDelete>(); }
std::unique_ptr<Command> make_intention_get() { return std::make_unique<IntentionGet>(); }
std::unique_ptr<Command> make_intention_list() { return std::make_unique<IntentionList>(); }
std::unique_ptr<Command> make_intention_match() { return std::make_unique<IntentionMatch>(); }

}  // namespace discovery::cli
